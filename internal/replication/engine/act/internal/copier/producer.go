package copier

import (
	"context"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// producer writes with translated offsets. It sends each batch once, so a failing partition does not hold up the others.
type producer struct {
	*link
	batcher batcher
}

// send is a batch in flight.
type send struct {
	*task
	batch batch
	err   error // of the response
}

func (w *producer) write(ctx context.Context, tasks []*task) error {
	before := sumOfPositions(tasks)
	sends, entries := w.build(ctx, tasks)
	if err := w.prepareWrite(ctx, w.batcher.used, entries); err != nil {
		return err
	}
	unresolved, err := w.produce(ctx, sends)
	if err != nil {
		return err
	}
	if err := w.resolve(ctx, unresolved); err != nil {
		return err
	}
	for _, t := range tasks {
		t.settle()
	}
	w.progress.Remaining.Add(before - sumOfPositions(tasks))
	return nil
}

func sumOfPositions(tasks []*task) (sum int64) {
	for _, t := range tasks {
		sum += t.Stored.Next
	}
	return sum
}

// build takes one batch from each chunk, as far as a request holds them, and returns the entries that announce them.
func (w *producer) build(ctx context.Context, tasks []*task) (sends []send, entries []state.Entry) {
	w.batcher.reset()
	for _, t := range tasks {
		if t.chunk == nil || w.batcher.full() {
			continue
		}
		var actions partition.Actions
		b, err := w.batcher.next(ctx, t.chunk, t.Stored)
		switch {
		case err != nil:
			t.drop(partition.SourceFailed{Err: err})
		case b.bytes != nil:
			actions = t.Handle(partition.Batched{Batch: b.Batch, Gap: t.chunk.Compacted})
			sends = append(sends, send{task: t, batch: b})
		case t.chunk.Next > t.Stored.Next:
			actions = t.Handle(partition.Passed{Next: t.chunk.Next, Gap: t.chunk.Compacted})
		case t.chunk.Empty():
			t.drop(partition.Stalled{})
		}
		entries = append(entries, actions.Store...)
	}
	return sends, entries
}

// produce sends batches, and returns those whose response does not tell what was stored.
func (w *producer) produce(ctx context.Context, sends []send) (unresolved []send, err error) {
	if len(sends) == 0 {
		return nil, nil
	}
	writes := make([]cluster.Write, len(sends))
	for i, s := range sends {
		writes[i] = cluster.Write{Ref: s.Target, Batch: s.batch.bytes}
	}
	results := w.target.Produce(ctx, writes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var entries []state.Entry
	for i, s := range sends {
		actions := w.report(s, partition.Produced{Batch: s.batch.Batch, Written: results[i]})
		entries = append(entries, actions.Store...)
		if actions.Do == partition.ReadTail {
			s.err = results[i].Err
			unresolved = append(unresolved, s)
		}
	}
	return unresolved, w.log.Append(ctx, entries...)
}

// resolve reads what the target has stored.
func (w *producer) resolve(ctx context.Context, sends []send) error {
	if len(sends) == 0 {
		return nil
	}
	bounds, failed, err := w.brief.Target.EachBounds(ctx, namesOf(sends))
	if err != nil {
		return err
	}
	var entries []state.Entry
	for _, s := range sends {
		outcome := partition.Resolved{SendErr: s.err, ReadErr: failed[s.Name()]}
		if outcome.ReadErr == nil {
			outcome.Tail, outcome.ReadErr = observe.ReadTail(ctx, w.brief.Target, s.Target, s.Stored, bounds[s.Name()].End)
		}
		if cluster.Fatal(ctx, outcome.ReadErr) {
			return outcome.ReadErr
		}
		actions := w.report(s, outcome)
		entries = append(entries, actions.Store...)
	}
	return w.log.Append(ctx, entries...)
}

// report hands over the outcome of a send, and counts the progress.
func (w *producer) report(s send, outcome partition.Event) partition.Actions {
	actions := s.Handle(outcome)
	if actions.Copied > 0 {
		w.count(actions.Copied, s.batch.size)
	}
	return actions
}
