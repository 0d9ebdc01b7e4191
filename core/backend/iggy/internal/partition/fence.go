package partition

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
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

// fences is the state of a partition's fences.
type fences struct {
	stored atomic.Pointer[fence.List]
	ready  atomic.Bool // the latest fence is of this term

	busy chan struct{} // a mutex for adding a fence; it guards pending
	// pending is a list whose commit has not succeeded yet. It may be in the journal already.
	pending fence.List
}

func (p *Partition) loadFences() {
	var list fence.List
	b, ok := p.env.Meta.Get(p.key(metastore.KeyFences))
	if !ok {
		b, ok = p.env.Meta.Get(metastore.TopicKey(metastore.KeyFences, p.id.Topic))
	}
	if ok {
		var err error
		if list, err = fence.Decode(b); err != nil {
			p.env.Log.Error("ignoring the writer fences of a partition; consumers may see late writes of a former gateway", p.fields(zap.Error(err))...)
		}
	}
	p.fences.busy = make(chan struct{}, 1)
	p.fences.stored.Store(&list)
	p.fences.ready.Store(p.env.Term == nil)
}

func (p *Partition) fenceList() fence.Filter { return p.env.Term.Filter(*p.fences.stored.Load()) }

// fencePredecessors makes sure that the partition has a fence of this term.
func (p *Partition) fencePredecessors(ctx context.Context) error {
	if p.fences.ready.Load() {
		return nil
	}
	return p.addFence(ctx, false)
}

// addFence stores a fence at the end of the log: the term's first, or another one.
func (p *Partition) addFence(ctx context.Context, another bool) error {
	f := &p.fences
	select {
	case f.busy <- struct{}{}:
		defer func() { <-f.busy }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if f.ready.Load() && !another {
		return nil
	}
	if f.pending == nil {
		if err := p.planFence(ctx); err != nil {
			return err
		}
	}
	p.truncating.Lock()
	defer p.truncating.Unlock()
	list := f.pending.Truncate(p.stored().End)
	changes := append(p.unsavedIncarnation(), journal.Change{Key: p.key(metastore.KeyFences), Value: list.Encode()})
	if err := p.env.Meta.Commit(ctx, changes); err != nil {
		return notSent(err)
	}
	f.stored.Store(&list)
	f.pending = nil
	f.ready.Store(true)
	p.mu.Lock()
	p.fencing = false
	p.mu.Unlock()
	return nil
}

// planFence chooses the next fence, and stops the log end offset there. Until the fence is
// stored, nobody can tell whether a later message is void.
func (p *Partition) planFence(ctx context.Context) error {
	// The first fence must not lie below what a predecessor has acknowledged.
	if barrier := p.env.caps.Barrier; barrier != nil && !p.fences.ready.Load() {
		if err := barrier.Sync(ctx, p.at, p.index); err != nil {
			return p.pollError(err)
		}
	}
	if _, err := p.probe(ctx); err != nil {
		return err
	}
	list, epoch := p.fenceList(), p.env.Term.First()
	if list.Latest().Epoch >= epoch {
		epoch = p.env.Term.Next()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fencing = true
	p.fences.pending = list.Add(fence.Fence{Epoch: epoch, Offset: p.end}, p.start)
	return nil
}

// truncateFences moves the fences back to the end of a truncated log, and returns the changes
// that store them; truncating is held.
func (p *Partition) truncateFences(end int64) []journal.Change {
	list := p.fenceList().Truncate(end)
	if len(list) == 0 {
		return nil
	}
	p.fences.stored.Store(&list)
	return []journal.Change{{Key: p.key(metastore.KeyFences), Value: list.Encode()}}
}

// FenceAll fences every partition, so that late writes are void in idle ones too. It returns
// when all are done, are broken or are gone, or when ctx ends.
func (l *Logs) FenceAll(ctx context.Context) {
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		var workers errgroup.Group
		workers.SetLimit(fenceWorkers)
		for p := range l.all() {
			workers.Go(func() error {
				if err := p.fencePredecessors(ctx); errors.Is(err, backend.ErrUnavailable) {
					return err
				}
				return nil // clients get any other error when they use the partition
			})
		}
		if workers.Wait() == nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(backoff):
		}
	}
}

// fence makes sure that no earlier send can still add messages that count.
func (w *writer) fence(ctx context.Context) error {
	if !w.mustFence {
		return w.p.fencePredecessors(ctx)
	}
	err := w.p.addFence(ctx, true)
	w.mustFence = err != nil
	return err
}

// finishFence stores an additional fence whose commit has failed, however long that takes. The
// log end offset stands still until then, and no further batch may come.
func (w *writer) finishFence(ctx context.Context) {
	if !w.mustFence {
		return
	}
	w.p.mu.Lock()
	planned := w.p.fencing
	w.p.mu.Unlock()
	if !planned {
		return
	}
	// After a final error, the next batch tries again and reports it.
	_ = w.resolve(ctx, nil, func() error {
		if w.p.deleted() {
			return backend.ErrUnknownTopic
		}
		return w.fence(ctx)
	})
}

// fenceFirstRecords adds a fence behind a log's first records, before they are acknowledged.
// Its errors are those of resolve.
//
// A server that has not loaded a partition, or fails to read it, describes it as empty. The
// next owner would then put its fence at the start, and hide every record. A stored fence
// proves how far the log has reached, as a checkpoint does some seconds later.
func (w *writer) fenceFirstRecords(ctx context.Context, end int64) error {
	if !w.env.Term.Stamps() || w.p.fenceList().Latest().Offset >= min(end, provenEnd) {
		return nil
	}
	w.p.confirmEnd(end)
	w.mustFence = true
	return w.resolve(ctx, nil, func() error { return w.fence(ctx) })
}

// afterFence calls step once fence has succeeded.
func (w *writer) afterFence(ctx context.Context, step func() error) error {
	if err := w.fence(ctx); err != nil {
		return err
	}
	return step()
}

// withEpoch returns the messages as they are sent.
func (w *writer) withEpoch(messages []message.Message) []message.Message {
	if !w.env.Term.Stamps() {
		return messages
	}
	return w.p.fenceList().Stamp(messages)
}
