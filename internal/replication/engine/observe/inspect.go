package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Inspect does for a command what a run does as it copies: it looks for faults in each partition.
// It must directly follow Snapshot, before the state is read again.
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
			if p.Fault = FaultOf(fault, s.Began); err != nil {
				p.Fault = Fact[error]{Certainty: Certainty{Since: s.Began, Reason: err}}
			}
			if err := o.findExpired(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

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
	if fault, err := o.sourceFault(ctx, c, p); fault != nil || err != nil || c.Mirror {
		return fault, err
	}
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

// sourceFault finds a source that has lost copied records. Where compaction hides that, the keys tell.
func (o *Observer) sourceFault(ctx context.Context, c Copy, p *Partition) (fault, err error) {
	comparer := Comparer{o.source, o.target}
	found, err := comparer.Ends(ctx, c, p.Source.Value)
	if found.Fault != nil || err != nil || !found.Unsure || c.State.Released || c.State.Stale {
		return found.Fault, err
	}
	keys, err := comparer.Keys(ctx, KeyRange{c.Source, c.Target, c.State.Next, c.State.End})
	if err != nil {
		return nil, err
	}
	kept, err := keys.Kept(ctx, o.pair.Log, p.Name, c.Mirror || p.Topic.Configs.Value.Configs.Deletes())
	if kept+keys.Changed > 0 {
		return fmt.Errorf("the source has lost records or tombstones: %d keys differ; %s", kept+keys.Changed, SaveAndStartOver), nil
	}
	return nil, err
}

// findExpired notes where the target has deleted records that the source still has.
func (o *Observer) findExpired(ctx context.Context, p *Partition) error {
	copied, start := p.Copy(), p.Target.Value.Start
	if copied == nil || p.Topic.Mirror == "" && (copied.Records == 0 || start <= copied.First()) {
		return nil
	}
	first, reached, err := o.pair.Log.Translate(ctx, p.Name, p.Source.Value.Start)
	if reached && first < min(start, copied.End) {
		p.Expired = min(start, copied.End)
	}
	return err
}
