package observe

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file finds out, as one step of Observer.Snapshot, why the source's log starts later than its mirror. If the
// source has deleted its first records on purpose, the mirror deletes them too. If the source has lost them, the mirror
// may have the only copy, and must keep them.
//
// A source that is an Iggy Kafka Gateway reports such a loss in a list of its partitions' problems. That list has no
// offsets, and is read after the snapshot's bounds, so the two can disagree. Say that the source has lost a partition's first
// file, and a snapshot reads the log start offset 1000. The source is then restarted with that file restored. Its list
// now has no problem, so the mirror would delete 1000 records. To prevent that, the bounds are read again after the
// list. The records count as deleted only if the leader epoch is still the same, and the start has not moved back.

// startSide is the methods of [cluster.Cluster] that tell why a start has moved.
type startSide interface {
	ReportStarts(context.Context, []cluster.Ref) []cluster.StartReport
	BoundsOrErrors(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, map[cluster.Partition]error, error)
}

var errStartChanged = fmt.Errorf("the partition has just changed its leader or its start: %w", cluster.ErrAgain)

// readFirstRecordsLost sets the FirstRecordsLost of every partition: present if the source has lost its first records,
// unknown if it does not say, and otherwise absent. It sends no request unless a mirror has records to delete.
func (o *Observer) readFirstRecordsLost(ctx context.Context, snapshot *Snapshot) error {
	var asked []*Partition
	for _, topic := range snapshot.Topics {
		for _, partition := range topic.Partitions {
			partition.FirstRecordsLost = absent(snapshot.BeganAt)
			if partition.startsBeforeSource() {
				asked = append(asked, partition)
			}
		}
	}
	reports, err := judgeStarts(ctx, o.source, asked)
	for i, report := range reports {
		partition := asked[i]
		switch {
		case report.Lost:
			partition.FirstRecordsLost.Presence = Present
		case report.Err != nil:
			partition.FirstRecordsLost = o.unknownTimes.unknown("start "+partition.Name.String(), report.Err)
		}
	}
	return err
}

// startsBeforeSource reports whether the partition is a mirror that begins before the source's log start offset. The
// source has then removed records that the mirror either has, or has not copied yet.
func (p *Partition) startsBeforeSource() bool {
	// ActualMirrorSource is the config mirror.source of the target's topic. Only a mirror has that config.
	isMirror := p.Topic.ActualMirrorSource.Present() && !p.Topic.RecreatedOnSource()
	if !isMirror || !p.SourceBounds.Present() || !p.TargetBounds.Present() {
		return false
	}
	mirrorStart := p.TargetBounds.Value.Start
	if stored := p.Stored(); stored != nil {
		// If the source began at 1000 when the copy began, the mirror has nothing below 1000, even if its log starts at 0.
		mirrorStart = max(mirrorStart, stored.FirstPossibleOffset())
	} else if mirrorStart == p.TargetBounds.Value.End { // the mirror is empty, and no run has begun to copy to it
		return false
	}
	return mirrorStart < p.SourceBounds.Value.Start
}

// judgeStarts asks the source whether it has lost the records before each partition's log start offset. The reports are
// in the order of partitions. It returns only a fatal error.
func judgeStarts(ctx context.Context, source startSide, partitions []*Partition) ([]cluster.StartReport, error) {
	refs := make([]cluster.Ref, len(partitions))
	for i, partition := range partitions {
		refs[i] = partition.SourceRef()
	}
	reports := source.ReportStarts(ctx, refs)
	// Only a gateway's report of no loss needs confirming. Kafka tracks no losses, so its records always count as deleted.
	needsConfirming := func(r cluster.StartReport) bool { return r.TracksLosses && !r.Lost && r.Err == nil }
	var toConfirm []cluster.Partition
	for i, report := range reports {
		if needsConfirming(report) {
			toConfirm = append(toConfirm, partitions[i].Name)
		}
	}
	if len(toConfirm) == 0 {
		return reports, ctx.Err()
	}
	bounds, failed, err := source.BoundsOrErrors(ctx, toConfirm)
	if err != nil {
		return nil, err
	}
	for i, partition := range partitions {
		if !needsConfirming(reports[i]) {
			continue
		}
		before, now := partition.SourceBounds.Value, bounds[partition.Name]
		switch {
		case failed[partition.Name] != nil:
			reports[i].Err = failed[partition.Name]
		case now.LeaderEpoch != before.LeaderEpoch, now.Start < before.Start:
			reports[i].Err = errStartChanged
		}
	}
	return reports, nil
}
