package partition

import (
	"context"
	"errors"
	"iter"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/recovery"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// If its Deps.Term fences, a partition gets a fence (see package fence) before its first use, and
// another after every unanswered send. Whatever is below a fence counts, and the writer finds
// it there. Whatever arrives later is void, so its batch can be sent again.

// fenceWorkers is the number of partitions that FenceAll handles at a time.
const fenceWorkers = 8

// fenceBounds is what a fencer needs of a bounds.Tracker.
type fenceBounds interface {
	Positions() bounds.Extent
	SetFencing(fencing bool) bounds.Extent
}

// fencer adds a partition's fences.
//
// Invariant: a fence is at the end of the log as readers know it. That end stands still from the
// choice of a fence until the journal has it.
type fencer struct {
	who        *part.Identity
	bounds     fenceBounds
	hidden     *bounds.Hidden
	log        *stored.Log
	loss       *recovery.LossHandler
	suspension *recovery.Suspension
	term       *fence.Term
	barrier    driver.Barrier
	acquired   bool // from another active gateway

	ready atomic.Bool // the latest fence is of this term

	busy part.Mutex // held while a fence is added; it guards pending
	// pending is a list whose commit has not succeeded yet. It may be in the journal already.
	pending fence.List
}

// fence makes sure that the partition has a fence of this term, or adds another one.
func (f *fencer) fence(ctx context.Context, another bool) error {
	if f.ready.Load() && !another {
		return nil
	}
	if err := f.busy.Lock(ctx); err != nil {
		return err
	}
	defer f.busy.Unlock()
	if f.ready.Load() && !another {
		return nil
	}
	if f.pending == nil {
		if err := f.planFence(ctx); err != nil {
			return err
		}
	}
	return f.loss.BetweenTruncations(func() error { return f.commit(ctx) })
}

// commit stores and applies the pending list.
func (f *fencer) commit(ctx context.Context) error {
	list := f.pending.Truncate(f.bounds.Positions().End)
	changes := append(f.loss.UnsavedIdentity(), journal.Change{Key: f.who.Key(metastore.KeyFences), Value: list.Encode()})
	if err := f.who.Journal.Commit(ctx, changes); err != nil {
		return part.TranslateUnsent(err)
	}
	f.hidden.Fences.Store(&list)
	f.pending = nil
	f.ready.Store(true)
	f.bounds.SetFencing(false)
	return nil
}

// planFence chooses the next fence, and stops the log end offset there. Until the fence is
// stored, nobody can tell whether a later message is void.
func (f *fencer) planFence(ctx context.Context) error {
	if err := f.findEnd(driver.WithCause(ctx, driver.CauseFence)); err != nil {
		return err
	}
	list, epoch := f.hidden.FenceList(), f.term.First()
	if list.Latest().Epoch >= epoch {
		epoch = f.term.Next()
	}
	at := f.bounds.SetFencing(true)
	f.pending = list.Add(fence.Fence{Epoch: epoch, Position: at.End}, at.Start)
	return nil
}

// findEnd asks the server where the log ends. Only a term's first fence needs the start too, whose
// poll downloads a message of any size.
func (f *fencer) findEnd(ctx context.Context) error {
	if f.ready.Load() {
		_, err := f.log.RefreshEnd(ctx)
		return err
	}
	if f.acquired { // for a single gateway, the start has done it
		if err := f.suspension.Restore(ctx); err != nil {
			return part.TranslateUnsent(err)
		}
	}
	// The first fence must not lie below what a predecessor has acknowledged.
	if err := f.barrier.Sync(ctx, f.who.IggyTopic, f.who.Index); err != nil {
		return f.log.PollError(err)
	}
	_, err := f.log.PollStartAndEnd(ctx)
	return err
}

// FenceAll fences every partition, so that late writes are void in idle ones too. It returns
// when all are done, are broken or are gone, or when ctx ends.
func (l *Logs) FenceAll(ctx context.Context) { fenceEach(ctx, l.all()) }

// fenceEach goes through partitions again after each failure.
func fenceEach(ctx context.Context, partitions iter.Seq[*Partition]) {
	for range part.Backoff.Attempts(ctx) {
		var workers errgroup.Group
		workers.SetLimit(fenceWorkers)
		for p := range partitions {
			workers.Go(func() error {
				if err := p.fencer.fence(ctx, false); errors.Is(err, backend.ErrUnavailable) {
					return err
				}
				return nil // clients get any other error when they use the partition
			})
		}
		if workers.Wait() == nil {
			return
		}
	}
}
