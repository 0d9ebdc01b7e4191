package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file checks each copy for faults, on behalf of a command that does not copy, such as status. The comparisons
// themselves are in truncation.go and keys.go for the source, and in tail.go for the target.

// Inspect sets the Fault and Expired of each partition whose bounds are known. A run does not need it, because it finds
// faults as it copies. Inspect must directly follow Snapshot, before the state is read again, because it relies on the
// order in which the bounds and the state were read (invariant 4).
func (o *Observer) Inspect(ctx context.Context, s *Snapshot) error {
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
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
	case copied.Stopped != "":
		return errors.New(copied.Stopped), nil
	case p.Topic.Promoted():
		return Truncated(p.Source.Value.End, copied), nil
	}
	c := Copy{Source: p.SourceRef(), Target: p.TargetRef(), State: copied, Mirror: p.Topic.Mirror != "", CompactedBelow: p.CompactedBelow()}
	fault, err = o.sourceFault(ctx, c, p)
	if fault != nil || err != nil || c.Mirror {
		return fault, err
	}
	return o.targetFault(ctx, p)
}

// targetFault checks a copy with translated offsets. It returns a fault if the target has lost copied records, or has
// records that no run has written.
func (o *Observer) targetFault(ctx context.Context, p *Partition) (fault, err error) {
	copied := p.Copy()
	if fault := LostHead(copied, p.Target.Value); fault != nil {
		return fault, nil
	}
	end := p.Target.Value.End
	if end < copied.End { // a run may have gone on since the snapshot's bounds
		bounds, err := o.target.Bounds(ctx, []cluster.Partition{p.Name})
		if err != nil {
			return nil, err
		}
		end = min(bounds[p.Name].End, copied.End)
	}
	tail, err := ReadTail(ctx, o.target, p.TargetRef(), copied, end)
	return tail.Problem, err
}

// sourceFault returns a fault if the source has lost records that were copied. It compares the last copied records with
// the source's. If compaction has removed those, it compares the latest value of each key instead.
func (o *Observer) sourceFault(ctx context.Context, c Copy, p *Partition) (fault, err error) {
	comparer := Comparer{o.source, o.target}
	found, err := comparer.Ends(ctx, c, p.Source.Value)
	if found.Fault != nil || err != nil || !found.Unsure {
		return found.Fault, err
	}
	if c.State.Released || c.State.Stale { // a finished or stale copy can differ although the source has lost nothing
		return nil, nil
	}
	keys, err := comparer.Keys(ctx, KeyRange{c.Source, c.Target, c.State.Next, c.State.End})
	if err != nil {
		return nil, err
	}
	hasRetention := c.Mirror || p.Topic.Configs.Value.Configs.Deletes()
	kept, err := keys.Kept(ctx, o.pair.Log, p.Name, hasRetention)
	if kept+keys.Changed > 0 {
		return fmt.Errorf("the source has lost records or tombstones: %d keys differ; %s", kept+keys.Changed, SaveAndStartOver), nil
	}
	return nil, err
}

// findExpired sets p.Expired if the target has deleted copied records that the source still has.
func (o *Observer) findExpired(ctx context.Context, p *Partition) error {
	copied := p.Copy()
	start := p.Target.Value.Start
	if copied == nil {
		return nil
	}
	translated := p.Topic.Mirror == ""
	if translated && (copied.Records == 0 || start <= copied.First()) { // it has deleted no copied record
		return nil
	}
	first, reached, err := o.pair.Log.Translate(ctx, p.Name, p.Source.Value.Start)
	if reached && first < min(start, copied.End) {
		p.Expired = min(start, copied.End)
	}
	return err
}
