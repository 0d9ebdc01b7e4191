package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file checks whether each copy has to stop, on behalf of a command that does not copy, such as status. The
// comparisons themselves are in truncation.go and keys.go for the source, and in tail.go for the target.

// CheckCopies checks each partition whose bounds are known. It sets its StopCause, and its TargetDeletedBelow if the
// target has deleted records that the source still has. A run does not need it, because it finds stop causes as it
// copies. CheckCopies must directly follow Snapshot, before the state is read again, because it relies on the order in
// which the bounds and the state were read (invariant 4).
func (o *Observer) CheckCopies(ctx context.Context, s *Snapshot) error {
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			if !t.KnownOnBothSides() || !p.SourceBounds.Known() || !p.TargetBounds.Known() {
				continue
			}
			stopCause, err := o.stopCauseOf(ctx, p)
			if cluster.IsFatal(ctx, err) {
				return err
			}
			p.StopCause = StopCauseFact(stopCause, s.BeganAt)
			if err != nil {
				p.StopCause = Fact[error]{Certainty: Certainty{Since: s.BeganAt, Err: err}}
			}
			if err := o.findTargetDeletions(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// stopCauseOf returns a partition's stop cause, or an error if it cannot find out.
func (o *Observer) stopCauseOf(ctx context.Context, p *Partition) (stopCause, err error) {
	copied := p.Stored()
	switch {
	case copied == nil:
		return nil, nil
	case copied.StopReason != "":
		return errors.New(copied.StopReason), nil
	case p.Topic.Promoted():
		// Producers may have written to the target since the promotion, so only check that the source's log does not
		// end below the position.
		return CheckSourceEnd(p.SourceBounds.Value.End, copied), nil
	}
	c := CopiedPartition{Source: p.SourceRef(), Target: p.TargetRef(), Stored: copied, IsMirror: p.Topic.SameOffsets(), CompactedBelow: p.CompactedBelow()}
	stopCause, err = o.sourceStopCause(ctx, c, p)
	if stopCause != nil || err != nil || c.IsMirror { // nothing but a run can write to a mirror
		return stopCause, err
	}
	return o.targetStopCause(ctx, p)
}

// targetStopCause checks a copy with translated offsets. It returns a stop cause if the target has lost copied records,
// or has records that no run has written.
func (o *Observer) targetStopCause(ctx context.Context, p *Partition) (stopCause, err error) {
	copied := p.Stored()
	if stopCause := CheckFirstRecordKept(copied, p.TargetBounds.Value); stopCause != nil {
		return stopCause, nil
	}
	end := p.TargetBounds.Value.End
	// The state is newer than the snapshot's bounds, so a run may have copied more in between, and the bounds must be
	// read again. Records beyond copied.TargetEnd are then ignored, because they may be newer than the state.
	if end < copied.TargetEnd {
		bounds, err := o.target.Bounds(ctx, []cluster.Partition{p.Name})
		if err != nil {
			return nil, err
		}
		end = min(bounds[p.Name].End, copied.TargetEnd)
	}
	tail, err := ReadTargetTail(ctx, o.target, p.TargetRef(), copied, end) // checks the last copied record, and those after it
	return tail.StopCause, err
}

// sourceStopCause returns a stop cause if the source has lost records that were copied. It compares the last copied
// records with the source's. If compaction has removed those, it compares the latest value of each key instead.
func (o *Observer) sourceStopCause(ctx context.Context, c CopiedPartition, p *Partition) (stopCause, err error) {
	comparer := Comparer{o.source, o.target}
	found, err := comparer.CompareLastRecords(ctx, c, p.SourceBounds.Value)
	if found.StopCause != nil || err != nil || !found.Inconclusive {
		return found.StopCause, err
	}
	// Skip the keys if they can differ without a loss on the source. That is so if the copy was ever open to producers,
	// or if it is known to have missed a tombstone.
	if c.Stored.EverFinished || c.Stored.HasStaleKeys {
		return nil, nil
	}
	keys, err := comparer.CompareKeys(ctx, CopiedRange{c.Source, c.Target, c.Stored.SourcePosition, c.Stored.TargetEnd})
	if err != nil {
		return nil, err
	}
	// hasRetention says whether the target deletes the old records that the source has deleted. A mirror always does.
	// Another copy does so only if cleanup.policy includes delete.
	hasRetention := c.IsMirror || p.Topic.SourceConfigs.Value.Effective.Deletes()
	kept, err := keys.LeftoverCount(ctx, o.pair.StateLog, p.Name, hasRetention)
	if kept+keys.MissingOrChangedCount > 0 {
		return fmt.Errorf("the source has lost records or tombstones: %d keys differ; %s", kept+keys.MissingOrChangedCount, SaveAndRecopyAdvice), nil
	}
	return nil, err
}

// findTargetDeletions sets p.TargetDeletedBelow if the target has deleted copied records that the source still has. It
// is the target offset at which the deleted records end.
func (o *Observer) findTargetDeletions(ctx context.Context, p *Partition) error {
	copied := p.Stored()
	start := p.TargetBounds.Value.Start
	if copied == nil {
		return nil
	}
	translated := !p.Topic.SameOffsets()
	// A translated copy has lost nothing if it is empty, or if its log still has the first copied record.
	if translated && (copied.RecordCount == 0 || start <= copied.FirstTargetOffset()) {
		return nil
	}
	// first is the target offset of the source's first record. reached is false if the copy has not come that far.
	first, reached, err := o.pair.StateLog.Translate(ctx, p.Name, p.SourceBounds.Value.Start)
	// The target has deleted everything below start, but only the offsets below copied.TargetEnd were copied. So the
	// source still has some of the deleted records if its first record lies below both.
	if reached && first < min(start, copied.TargetEnd) {
		p.TargetDeletedBelow = min(start, copied.TargetEnd)
	}
	return err
}
