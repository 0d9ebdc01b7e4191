package observe

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file checks whether each copy has to stop, on behalf of a command that does not copy, such as status. A run does
// not need it, because it finds stop causes as it copies.

// CheckCopies sets the StopCause and the TargetDeletedBelow of each partition whose bounds are known. It must directly
// follow Snapshot, before the state is read again, because it relies on the order of the snapshot's reads (invariant 4).
func (o *Observer) CheckCopies(ctx context.Context, snapshot *Snapshot) error {
	var partitions []*Partition
	for _, topic := range snapshot.Topics {
		for _, partition := range topic.Partitions {
			if topic.KnownOnBothSides() && partition.SourceBounds.Known() && partition.TargetBounds.Known() {
				partitions = append(partitions, partition)
			}
		}
	}
	tails, err := o.checkTails(ctx, partitions)
	if err != nil {
		return err
	}
	targetTails, err := o.readTargetTails(ctx, partitions)
	if err != nil {
		return err
	}
	for _, partition := range partitions {
		stopCause, err := o.stopCauseOf(ctx, partition, tails[partition], targetTails[partition])
		switch {
		case cluster.IsFatal(ctx, err):
			return err
		case err != nil:
			partition.StopCause = Fact[error]{Certainty: Certainty{Since: snapshot.BeganAt, Err: err}}
		default:
			partition.StopCause = StopCauseFact(stopCause, snapshot.BeganAt)
		}
		if err := o.findTargetDeletions(ctx, partition); err != nil {
			return err
		}
	}
	return nil
}

// checkTails compares the last copied records with the source's, in those partitions that are still being copied.
func (o *Observer) checkTails(ctx context.Context, partitions []*Partition) (map[*Partition]*Tail, error) {
	var inOrder []*Tail
	tails := map[*Partition]*Tail{}
	for _, partition := range partitions {
		if !isBeingCopied(partition) {
			continue
		}
		copied := CopiedPartition{
			Source: partition.SourceRef(), Target: partition.TargetRef(), Stored: partition.Stored(),
			IsMirror: partition.Topic.SameOffsets(), CompactedBelow: partition.CompactedBelow(),
		}
		tails[partition] = &Tail{CopiedPartition: copied, SourceBounds: partition.SourceBounds.Value}
		inOrder = append(inOrder, tails[partition])
	}
	return tails, Comparer{o.source, o.target}.CompareAllLastRecords(ctx, inOrder)
}

func isBeingCopied(partition *Partition) bool {
	stored := partition.Stored()
	return stored != nil && stored.StopReason == "" && !partition.Topic.Promoted()
}

func (o *Observer) stopCauseOf(ctx context.Context, partition *Partition, tail *Tail, targetTail *TargetTailRead) (stopCause, err error) {
	stored := partition.Stored()
	switch {
	case stored == nil:
		return nil, nil
	case stored.StopReason != "":
		return errors.New(stored.StopReason), nil
	case partition.Topic.Promoted(): // producers may have written to the target since, so its records are not compared
		return CheckSourceEnd(partition.SourceBounds.Value.End, stored), nil
	}
	stopCause, err = o.sourceStopCause(ctx, partition, tail)
	if stopCause != nil || err != nil {
		return stopCause, err
	}
	if partition.Topic.SameOffsets() { // nothing but a run can write to a mirror
		return nil, nil
	}
	if stopCause := CheckFirstRecordKept(stored, partition.TargetBounds.Value); stopCause != nil {
		return stopCause, nil
	}
	return targetTail.Tail.StopCause, targetTail.Err
}

// sourceStopCause returns a stop cause if the source has lost records that were copied. The check of the tail usually
// decides that. If compaction has removed the last copied records, it compares the latest value of each key instead.
func (o *Observer) sourceStopCause(ctx context.Context, partition *Partition, tail *Tail) (stopCause, err error) {
	if tail.settled() || !tail.Inconclusive {
		return tail.StopCause, tail.Err
	}
	stored := partition.Stored()
	// The keys can differ without a loss if the copy was ever open to producers, or is known to have missed a tombstone.
	if stored.EverFinished || stored.HasStaleKeys {
		return nil, nil
	}
	comparer := Comparer{o.source, o.target}
	keys, err := comparer.CompareKeys(ctx, CopiedRange{tail.Source, tail.Target, stored.SourcePosition, stored.TargetEnd})
	if err != nil {
		return nil, err
	}
	// A leftover is a key that only the target has. Leftovers do not count if they are all older than the source's log
	// start offset and the target deletes old records too, because it will then delete them as the source has.
	// A mirror deletes what its source has deleted. Any other copy gets the source's cleanup.policy when it is finished.
	targetDeletesOldRecords := tail.IsMirror || partition.Topic.SourceConfigs.Value.Effective.Deletes()
	leftoverCount, err := keys.LeftoverCount(ctx, o.pair.StateLog, partition.Name, targetDeletesOldRecords)
	if count := leftoverCount + keys.MissingOrChangedCount; count > 0 {
		return fmt.Errorf("the source has lost records or tombstones: %d keys differ; %s", count, SaveAndRecopyAdvice), nil
	}
	return nil, err
}

// readTargetTails checks the copies with translated offsets. A tail has a stop cause if the target has lost copied
// records, or has records that no run has written.
func (o *Observer) readTargetTails(ctx context.Context, partitions []*Partition) (map[*Partition]*TargetTailRead, error) {
	var inOrder []*TargetTailRead
	reads := map[*Partition]*TargetTailRead{}
	for _, partition := range partitions {
		if isBeingCopied(partition) && !partition.Topic.SameOffsets() {
			reads[partition] = &TargetTailRead{Ref: partition.TargetRef(), Stored: partition.Stored(), End: partition.TargetBounds.Value.End}
			inOrder = append(inOrder, reads[partition])
		}
	}
	if err := o.refreshEarlyEnds(ctx, inOrder); err != nil {
		return nil, err
	}
	listed := slices.DeleteFunc(inOrder, func(read *TargetTailRead) bool { return read.Err != nil })
	ReadTargetTails(ctx, o.target, listed)
	return reads, nil
}

// refreshEarlyEnds lists those log end offsets again that are below the state's.
//
// Say that the snapshot saw the target end at 10, and a run then copied up to 15 before the state was read. That looks
// like a loss, so the end is read again. If it is now 20, the check stops at 15, where the state that was read ends.
func (o *Observer) refreshEarlyEnds(ctx context.Context, reads []*TargetTailRead) error {
	var early []*TargetTailRead
	var names []cluster.Partition
	for _, read := range reads {
		if read.End < read.Stored.TargetEnd {
			early = append(early, read)
			names = append(names, read.Ref.Partition)
		}
	}
	if len(early) == 0 {
		return nil
	}
	bounds, listErrs, err := o.target.BoundsOrErrors(ctx, names)
	for i, read := range early {
		read.End = min(bounds[names[i]].End, read.Stored.TargetEnd)
		read.Err = listErrs[names[i]]
	}
	return err
}

// findTargetDeletions sets TargetDeletedBelow if the target has deleted copied records that the source still has.
func (o *Observer) findTargetDeletions(ctx context.Context, partition *Partition) error {
	stored := partition.Stored()
	if stored == nil {
		return nil
	}
	targetStart := partition.TargetBounds.Value.Start
	// A translated copy has lost nothing if it is empty, or if its log still has the first copied record.
	if !partition.Topic.SameOffsets() && (stored.RecordCount == 0 || targetStart <= stored.FirstTargetOffset()) {
		return nil
	}
	sourceStart := partition.SourceBounds.Value.Start
	sourceStartOnTarget, copyHasReachedIt, err := o.pair.StateLog.Translate(ctx, partition.Name, sourceStart)
	deletedBelow := min(targetStart, stored.TargetEnd) // only the offsets below TargetEnd were copied
	if copyHasReachedIt && sourceStartOnTarget < deletedBelow {
		partition.TargetDeletedBelow = deletedBelow
	}
	return err
}
