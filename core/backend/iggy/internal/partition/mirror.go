package partition

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/loss"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

// A mirror is a topic that copies its records, with their offsets, from a source. Its partitions take only those
// "imports", and no Produce, and all their records are in leader epoch 0. To "promote" a mirror is to make it a normal
// topic.
//
// Becoming a mirror and being promoted are "transitions". Both raise the leader epoch, and a partition completes a
// transition before it serves another request. A pending transition is not stored, because a partition that is opened
// again gets a new leader epoch and a fence in any case.

// mirrorWorkers is the number of partitions that one call imports into or settles at a time.
const mirrorWorkers = 32

// mirrorState is what a partition knows about being a mirror.
type mirrorState struct {
	// pending is the transition to complete, or nil.
	pending atomic.Pointer[transition]
	// busy is held while a transition is completed, and while an import moves the log start offset.
	busy part.Mutex
}

// transition is the opening of a mirror, or its promotion.
type transition struct {
	promotes bool
	// above is what the leader epoch has to exceed.
	above int32
}

// setTopic replaces the partition's topic, and notes a transition.
func (p *Partition) setTopic(t *catalog.Topic) {
	wasMirror := p.source() != ""
	p.SetTopic(t) // first, so that no import begins once a promotion is pending
	p.auditor.configure(t)
	switch isMirror := p.source() != ""; {
	case isMirror && !wasMirror:
		p.bounds.History.BeginImports()
		// The records stay in epoch 0, but the partition's current epoch must not be below any that its source can have
		// used. Epochs follow the clock, so it has to be at least the one that the clock gives now.
		byClock := leaderepoch.Next(0, p.env.Now())
		p.mirror.pending.Store(&transition{above: byClock - 1})
	case wasMirror && !isMirror:
		p.mirror.pending.Store(&transition{promotes: true, above: p.bounds.History.Current()})
	}
}

// completeTransition carries out the pending transition, if there is one.
func (p *Partition) completeTransition(ctx context.Context) error {
	if p.mirror.pending.Load() == nil {
		return nil
	}
	if err := p.mirror.busy.Lock(ctx); err != nil {
		return err
	}
	defer p.mirror.busy.Unlock()
	t := p.mirror.pending.Load()
	if t == nil {
		return nil
	}
	if t.promotes {
		if err := p.drainImports(ctx); err != nil {
			return err
		}
	}
	if err := p.raiseEpoch(ctx, t.above); err != nil {
		return err
	}
	if t.promotes {
		p.bounds.History.EndImports(p.CachedBounds().End)
	}
	p.mirror.pending.CompareAndSwap(t, nil)
	return nil
}

// drainImports returns when no import into a promoted partition can take effect any more.
func (p *Partition) drainImports(ctx context.Context) error {
	// If the log has lost records, AcceptLoss needs the error of a new poll, and not a remembered one.
	if _, err := p.log.PollStartAndEnd(ctx); err != nil {
		return err
	}
	// Queue an empty import. The writer refuses it with ErrNotMirror, but only once all earlier imports have ended.
	if got := p.Writer.Import(ctx, backend.Import{Partition: p.ID}); !errors.Is(got.Err, backend.ErrNotMirror) {
		return part.TranslateUnsent(got.Err)
	}
	return p.trimming.Await(ctx)
}

// raiseEpoch makes the leader epoch exceed above. If all partitions of the topic share one epoch, the first to get
// here raises it, and the others find it high enough.
func (p *Partition) raiseEpoch(ctx context.Context, above int32) error {
	return p.env.checkpointing.Exclusively(ctx, func() error {
		if p.bounds.History.Current() > above {
			return nil
		}
		return part.TranslateUnsent(p.env.raiseEpoch(ctx, p.ID, above))
	})
}

// source returns the source of the partition's topic, or "" if that is not a mirror.
func (p *Partition) source() string {
	if t := p.Topic(); t != nil {
		return t.Info.Config.MirrorSource
	}
	return ""
}

// RaiseEpoch implements mirror.Store.
func (p *Partition) RaiseEpoch(ctx context.Context, source string, sourceEpoch int32) error {
	if source == "" || source != p.source() {
		return backend.ErrNotMirror
	}
	return p.raiseEpoch(ctx, sourceEpoch)
}

// CheckWritable returns backend.ErrMirror if the partition takes only imports.
func (p *Partition) CheckWritable() error {
	if p.bounds.History.Importing() { // this stays true until a promotion is complete, unlike the topic's config
		return backend.ErrMirror
	}
	return nil
}

// Import implements backend.Mirrors. It writes to several partitions at once.
func (l *Logs) Import(ctx context.Context, imports []backend.Import) []backend.Imported {
	results, byPartition := make([]backend.Imported, len(imports)), map[backend.Partition][]int{}
	for i, in := range imports {
		byPartition[in.Partition] = append(byPartition[in.Partition], i)
	}
	var workers errgroup.Group
	workers.SetLimit(mirrorWorkers)
	for _, indexes := range byPartition {
		workers.Go(func() error {
			for _, i := range indexes {
				results[i] = l.importOne(ctx, imports[i])
			}
			return nil
		})
	}
	_ = workers.Wait()
	return results
}

// importOne stores the batches of one import, and then moves the log start offset up to that of the source.
func (l *Logs) importOne(ctx context.Context, in backend.Import) backend.Imported {
	p, err := l.Get(ctx, in.Partition)
	if err != nil {
		return backend.Imported{Err: err}
	}
	got := p.Writer.Import(ctx, in)
	before := min(in.LogStart, got.Bounds.End)
	if got.Err != nil || before <= got.Bounds.Start {
		return got
	}
	if got.Err = p.mirror.busy.Lock(ctx); got.Err != nil {
		return got
	}
	defer p.mirror.busy.Unlock()
	if p.source() == in.Source { // otherwise it was promoted after the batches were stored
		got.Bounds.Start, got.Err = p.DeleteRecords(ctx, before)
	}
	return got
}

// Settle completes the transitions of partitions whose topic has become a mirror (mirrored is true), or has been
// promoted. It fails if this gateway does not lead them, or has not seen that change yet.
func (l *Logs) Settle(ctx context.Context, ids []backend.Partition, mirrored bool) error {
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(mirrorWorkers)
	for _, id := range ids {
		workers.Go(func() error {
			p, err := l.Get(ctx, id)
			// Get refuses a partition that has lost records, until an operator accepts the loss. Settle needs no
			// records, so that is an error only if it has kept Get from completing a transition.
			if _, refused := errors.AsType[loss.Refusal](err); refused {
				p = l.find(id)
				if p != nil && p.mirror.pending.Load() == nil {
					err = nil
				}
			}
			if err == nil && p.bounds.History.Importing() != mirrored {
				return fmt.Errorf("%w: the change has not reached the leader of partition %d", backend.ErrUnavailable, id.Index)
			}
			return err
		})
	}
	return workers.Wait()
}
