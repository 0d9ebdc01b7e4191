package observe

import (
	"context"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file finds out, as one step of Observer.Snapshot, why the source's log starts later than its mirror. If the
// source has deleted its first records on purpose, the mirror deletes them too. If the source has lost them, the mirror
// may have the only copy, and must keep them.
//
// A source that is a gateway reports such a loss in a list of its partitions' problems. That list has no offsets, and
// is read after the snapshot's bounds, so the two can disagree. Say that a gateway has lost a partition's first file,
// and a snapshot reads the log start offset 1000 from it. The gateway is then restarted with that file restored. Its
// list now has no problem, so the mirror would delete 1000 records. To prevent that, the bounds are read again after
// the list. The records count as deleted only if the leader epoch is still the same, and the start has not moved back.

// startSide is the methods of [cluster.Cluster] that tell why a start has moved.
type startSide interface {
	ReportStarts(context.Context, []cluster.Ref) []cluster.StartReport
	BoundsOrErrors(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, map[cluster.Partition]error, error)
}

// errStartChanged wraps ErrAgain, which marks an error as temporary.
var errStartChanged = fmt.Errorf("the partition has just changed its leader or its start: %w", cluster.ErrAgain)

// readFirstRecordsLost sets the FirstRecordsLost of every partition: present if the source has lost its first records,
// unknown if it does not say, and otherwise absent. It sends no request unless a mirror has records to delete.
func (o *Observer) readFirstRecordsLost(ctx context.Context, s *Snapshot) error {
	var asked []*Partition
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			p.FirstRecordsLost = absent(s.BeganAt)
			if p.startsBeforeSource() {
				asked = append(asked, p)
			}
		}
	}
	reports, err := judgeStarts(ctx, o.source, asked)
	for i, report := range reports {
		p := asked[i]
		switch {
		case report.Lost:
			p.FirstRecordsLost.Presence = Present
		case report.Err != nil:
			p.FirstRecordsLost = o.unknownTimes.unknown("start "+p.Name.String(), report.Err)
		}
	}
	return err
}

// startsBeforeSource reports whether the partition is a mirror that begins before the source's log start offset. The
// source has then removed records that the mirror either has, or has not copied yet.
func (p *Partition) startsBeforeSource() bool {
	if !p.Topic.ActualMirrorSource.Present() || p.Topic.RecreatedOnSource() || !p.SourceBounds.Present() || !p.TargetBounds.Present() {
		return false
	}
	first := p.TargetBounds.Value.Start
	if copied := p.Stored(); copied != nil {
		first = max(first, copied.FirstPossibleOffset()) // a mirror's first record can lie above its log start offset
	} else if first == p.TargetBounds.Value.End { // the mirror is empty, and no run has begun to copy to it
		return false
	}
	return first < p.SourceBounds.Value.Start
}

// judgeStarts asks the source whether it has lost the records before each partition's log start offset. Where the
// source reports no loss, it reads the bounds again, and puts an error into the report if the leader epoch has
// changed, or the start has moved back, since the snapshot. The reports are in the order of partitions. It returns only
// a fatal error.
func judgeStarts(ctx context.Context, source startSide, partitions []*Partition) ([]cluster.StartReport, error) {
	refs := make([]cluster.Ref, len(partitions))
	for i, p := range partitions {
		refs[i] = p.SourceRef()
	}
	reports := source.ReportStarts(ctx, refs)
	// A partition is cleared if its leader's list of problems shows no loss, and only then are its bounds read again.
	// Kafka has no such list, so its records always count as deleted.
	cleared := func(r cluster.StartReport) bool { return r.TracksLosses && !r.Lost && r.Err == nil }
	if !slices.ContainsFunc(reports, cleared) {
		return reports, ctx.Err()
	}
	var names []cluster.Partition
	for i, p := range partitions {
		if cleared(reports[i]) {
			names = append(names, p.Name)
		}
	}
	bounds, failed, err := source.BoundsOrErrors(ctx, names)
	if err != nil {
		return nil, err
	}
	for i, p := range partitions {
		if !cleared(reports[i]) {
			continue
		}
		before, now := p.SourceBounds.Value, bounds[p.Name]
		switch {
		case failed[p.Name] != nil:
			reports[i].Err = failed[p.Name]
		case now.LeaderEpoch != before.LeaderEpoch, now.Start < before.Start:
			reports[i].Err = errStartChanged
		}
	}
	return reports, nil
}
