package partition

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// With a Deps.Term, a partition gets a fence (see package fence) before its first use, and
// another after every unanswered send. Whatever is below a fence counts, and the writer finds
// it there. Whatever arrives later is void, so its batch can be sent again.

const (
	// fenceWorkers is the number of partitions that FenceAll handles at a time.
	fenceWorkers = 8
	// provenEnd is the lowest log end offset that contradicts an empty response. A current
	// offset of 0 can also mean one message.
	provenEnd = 2
)

// fencer adds a partition's fences.
//
// Invariant: a fence is at the end of the log as readers know it. That end stands still from the
// choice of a fence until the journal has it.
type fencer struct {
	*identity
	bounds     *logBounds
	hidden     *hiddenOffsets
	log        *storedLog
	suspension suspension

	ready atomic.Bool // the latest fence is of this term
	// due is true if an unanswered send can still add messages that count. It belongs to the writer.
	due bool

	busy mutex // held while a fence is added; it guards pending
	// pending is a list whose commit has not succeeded yet. It may be in the journal already.
	pending fence.List
}

// fencePredecessors makes sure that the partition has a fence of this term.
func (f *fencer) fencePredecessors(ctx context.Context) error {
	if f.ready.Load() {
		return nil
	}
	return f.addFence(ctx, false)
}

// addFence stores a fence at the end of the log: the term's first, or another one.
func (f *fencer) addFence(ctx context.Context, another bool) error {
	if err := f.busy.lock(ctx); err != nil {
		return err
	}
	defer f.busy.unlock()
	if f.ready.Load() && !another {
		return nil
	}
	if f.pending == nil {
		if err := f.planFence(ctx); err != nil {
			return err
		}
	}
	f.bounds.truncating.Lock()
	defer f.bounds.truncating.Unlock()
	list := f.pending.Truncate(f.bounds.stored().End)
	changes := append(f.unsavedIncarnation(), journal.Change{Key: f.key(metastore.KeyFences), Value: list.Encode()})
	if err := f.env.Meta.Commit(ctx, changes); err != nil {
		return notSent(err)
	}
	f.hidden.fences.Store(&list)
	f.pending = nil
	f.ready.Store(true)
	f.bounds.setFencing(false)
	return nil
}

// planFence chooses the next fence, and stops the log end offset there. Until the fence is
// stored, nobody can tell whether a later message is void.
func (f *fencer) planFence(ctx context.Context) error {
	if f.env.tenure != nil && !f.ready.Load() { // for a single gateway, the start has done it
		if err := f.suspension.restore(ctx); err != nil {
			return notSent(err)
		}
	}
	// The first fence must not lie below what a predecessor has acknowledged.
	if barrier := f.env.caps.Barrier; barrier != nil && !f.ready.Load() {
		if err := barrier.Sync(ctx, f.at, f.index); err != nil {
			return f.log.pollError(err)
		}
	}
	if _, err := f.log.probe(ctx); err != nil {
		return err
	}
	list, epoch := f.hidden.fenceList(), f.env.Term.First()
	if list.Latest().Epoch >= epoch {
		epoch = f.env.Term.Next()
	}
	stored := f.bounds.setFencing(true)
	f.pending = list.Add(fence.Fence{Epoch: epoch, Offset: stored.End}, stored.Start)
	return nil
}

// fence makes sure that no earlier send can still add messages that count. Only the writer calls it.
func (f *fencer) fence(ctx context.Context) error {
	if !f.due {
		return f.fencePredecessors(ctx)
	}
	err := f.addFence(ctx, true)
	f.due = err != nil
	return err
}

// FenceAll fences every partition, so that late writes are void in idle ones too. It returns
// when all are done, are broken or are gone, or when ctx ends.
func (l *Logs) FenceAll(ctx context.Context) { fenceEach(ctx, l.all()) }

// fenceEach goes through partitions again after each failure.
func fenceEach(ctx context.Context, partitions iter.Seq[*Partition]) {
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		var workers errgroup.Group
		workers.SetLimit(fenceWorkers)
		for p := range partitions {
			workers.Go(func() error {
				if err := p.fencer.fencePredecessors(ctx); errors.Is(err, backend.ErrUnavailable) {
					return err
				}
				return nil // clients get any other error when they use the partition
			})
		}
		if workers.Wait() == nil || !sleep(ctx, backoff) {
			return
		}
	}
}
