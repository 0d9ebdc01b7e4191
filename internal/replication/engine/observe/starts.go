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
	EachBounds(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, map[cluster.Partition]error, error)
}

// errStartChanged wraps ErrAgain, which marks an error as temporary.
var errStartChanged = fmt.Errorf("the partition has just changed its leader or its start: %w", cluster.ErrAgain)

// readLostStarts sets the LostStart of every partition: present if the source has lost its first records, unknown if it
// does not say, and otherwise absent. It sends no request unless a mirror has records to delete.
func (o *Observer) readLostStarts(ctx context.Context, s *Snapshot) error {
	var asked []*Partition
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			p.LostStart = absent(s.Began)
			if p.keepsMore() {
				asked = append(asked, p)
			}
		}
	}
	reports, err := judgeStarts(ctx, o.source, asked)
	for i, report := range reports {
		p := asked[i]
		switch {
		case report.Lost:
			p.LostStart.Presence = Present
		case report.Err != nil:
			// o.ages remembers under this key since when the fact has been unknown, from one snapshot to the next.
			p.LostStart = o.ages.unknown("start "+p.Name.String(), report.Err)
		}
	}
	return err
}

// keepsMore reports whether the partition is a mirror that begins before the source's log start offset. The source has
// then removed records that the mirror either has, or has not copied yet.
func (p *Partition) keepsMore() bool {
	// MirrorOf is present if the target's topic is a mirror. Recreated says that the source has deleted the copied
	// topic, and created another of its name.
	if !p.Topic.MirrorOf.Present() || p.Topic.Recreated() || !p.Source.Present() || !p.Target.Present() {
		return false
	}
	first := p.Target.Value.Start
	if copied := p.Copy(); copied != nil {
		first = max(first, copied.FirstRecord()) // a mirror's first record can lie above its log start offset
	} else if first == p.Target.Value.End { // the mirror is empty, and no run has begun to copy to it
		return false
	}
	return first < p.Source.Value.Start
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
	// Listed says that the partition's leader keeps a list of problems. The partition is cleared if that list shows no
	// loss, and only then are its bounds read again. Kafka has no such list, so its records always count as deleted.
	cleared := func(r cluster.StartReport) bool { return r.Listed && !r.Lost && r.Err == nil }
	if !slices.ContainsFunc(reports, cleared) {
		return reports, ctx.Err()
	}
	var names []cluster.Partition
	for i, p := range partitions {
		if cleared(reports[i]) {
			names = append(names, p.Name)
		}
	}
	bounds, failed, err := source.EachBounds(ctx, names)
	if err != nil {
		return nil, err
	}
	for i, p := range partitions {
		if !cleared(reports[i]) {
			continue
		}
		before, now := p.Source.Value, bounds[p.Name]
		switch {
		case failed[p.Name] != nil:
			reports[i].Err = failed[p.Name]
		case now.Epoch != before.Epoch, now.Start < before.Start:
			reports[i].Err = errStartChanged
		}
	}
	return reports, nil
}
