package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file checks each copy for faults, on behalf of a command that does not copy, such as status. The comparisons
// themselves are in truncation.go and keys.go for the source, and in tail.go for the target.

// Inspect checks each partition whose bounds are known. It sets its Fault, and its Expired if the target has deleted
// records that the source still has. A run does not need it, because it finds faults as it copies. Inspect must
// directly follow Snapshot, before the state is read again, because it relies on the order in which the bounds and the
// state were read (invariant 4).
func (o *Observer) Inspect(ctx context.Context, s *Snapshot) error {
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			// Identified: it is known whether each side has the topic, and whether the target's is a mirror.
			if !t.Identified() || !p.Source.Known() || !p.Target.Known() {
				continue
			}
			fault, err := o.faultOf(ctx, p)
			if cluster.Fatal(ctx, err) {
				return err
			}
			p.Fault = FaultOf(fault, s.Began)
			if err != nil {
				p.Fault = Fact[error]{Certainty: Certainty{Since: s.Began, Reason: err}}
			}
			if err := o.findExpired(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// faultOf returns a partition's fault, or an error if it cannot find out.
func (o *Observer) faultOf(ctx context.Context, p *Partition) (fault, err error) {
	copied := p.Copy()
	switch {
	case copied == nil:
		return nil, nil
	case copied.Stopped != "": // a fault that a run has stored
		return errors.New(copied.Stopped), nil
	case p.Topic.Promoted():
		// Producers may have written to the target since the promotion, so only check that the source's log does not
		// end below the position.
		return Truncated(p.Source.Value.End, copied), nil
	}
	isMirror := p.Topic.Mirror != "" // Mirror is empty if offsets are translated
	c := Copy{Source: p.SourceRef(), Target: p.TargetRef(), State: copied, Mirror: isMirror, CompactedBelow: p.CompactedBelow()}
	fault, err = o.sourceFault(ctx, c, p)
	if fault != nil || err != nil || c.Mirror { // nothing but a run can write to a mirror
		return fault, err
	}
	return o.targetFault(ctx, p)
}

// targetFault checks a copy with translated offsets. It returns a fault if the target has lost copied records, or has
// records that no run has written.
func (o *Observer) targetFault(ctx context.Context, p *Partition) (fault, err error) {
	copied := p.Copy()
	if fault := LostHead(copied, p.Target.Value); fault != nil { // the target has deleted the first copied records
		return fault, nil
	}
	end := p.Target.Value.End
	// The state is newer than the snapshot's bounds, so a run may have copied more in between, and the bounds must be
	// read again. Records beyond copied.End are then ignored, because they may be newer than the state.
	if end < copied.End {
		bounds, err := o.target.Bounds(ctx, []cluster.Partition{p.Name})
		if err != nil {
			return nil, err
		}
		end = min(bounds[p.Name].End, copied.End)
	}
	tail, err := ReadTail(ctx, o.target, p.TargetRef(), copied, end) // checks the last copied record, and those after it
	return tail.Problem, err
}

// sourceFault returns a fault if the source has lost records that were copied. It compares the last copied records with
// the source's. If compaction has removed those, it compares the latest value of each key instead.
func (o *Observer) sourceFault(ctx context.Context, c Copy, p *Partition) (fault, err error) {
	comparer := Comparer{o.source, o.target}
	found, err := comparer.Ends(ctx, c, p.Source.Value)
	if found.Fault != nil || err != nil || !found.Unsure { // Unsure: compaction has removed the records to compare
		return found.Fault, err
	}
	// Skip the keys if they can differ without a loss on the source. That is so if the copy was ever open to producers
	// (Released), or if it is known to have missed a tombstone (Stale).
	if c.State.Released || c.State.Stale {
		return nil, nil
	}
	keys, err := comparer.Keys(ctx, KeyRange{c.Source, c.Target, c.State.Next, c.State.End})
	if err != nil {
		return nil, err
	}
	// Two kinds of keys show a loss:
	//   - keys.Changed counts those that the target lacks, or has with another value.
	//   - kept counts those that only the target has. It is 0 if the target is going to delete them all as old records.
	//
	// hasRetention says whether the target deletes the old records that the source has deleted. A mirror always does.
	// Another copy does so only if cleanup.policy includes delete.
	hasRetention := c.Mirror || p.Topic.Configs.Value.Configs.Deletes()
	kept, err := keys.Kept(ctx, o.pair.Log, p.Name, hasRetention)
	if kept+keys.Changed > 0 {
		return fmt.Errorf("the source has lost records or tombstones: %d keys differ; %s", kept+keys.Changed, SaveAndStartOver), nil
	}
	return nil, err
}

// findExpired sets p.Expired if the target has deleted copied records that the source still has. It is the target
// offset at which the deleted records end.
func (o *Observer) findExpired(ctx context.Context, p *Partition) error {
	copied := p.Copy()
	start := p.Target.Value.Start
	if copied == nil {
		return nil
	}
	translated := p.Topic.Mirror == ""
	// A translated copy has lost nothing if it is empty, or if its log still has the first copied record (First).
	if translated && (copied.Records == 0 || start <= copied.First()) {
		return nil
	}
	// first is the target offset of the source's first record. reached is false if the copy has not come that far.
	first, reached, err := o.pair.Log.Translate(ctx, p.Name, p.Source.Value.Start)
	// The target has deleted everything below start, but only the offsets below copied.End were copied. So the source
	// still has some of the deleted records if its first record lies below both.
	if reached && first < min(start, copied.End) {
		p.Expired = min(start, copied.End)
	}
	return err
}
