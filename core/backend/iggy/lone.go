package iggy

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/epochs"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// errLeaseLost is what Options.OnLost receives.
var errLeaseLost = errors.New("iggy.internal_stream: the lease is lost: it has expired, another gateway has taken the stream over, or its topics are missing or unreadable; if two gateways run, stop one or give each its own stream")

// lone is the life of a store that is the only active gateway. It holds the journal, and leads all
// partitions for as long.
type lone struct {
	*environment
	journal metastore.Journal // nil until open has acquired it
}

func (l *lone) open(ctx context.Context) (p parts, err error) {
	if l.journal, err = l.opts.openJournal(ctx, l.guard.Protect(l.server), l.journalOptions()); err != nil {
		return p, fmt.Errorf("iggy.internal_stream: %w", err)
	}
	l.lost.Store(new(l.journal.Lost()))
	_, usedBefore := l.journal.Get(metastore.KeyCluster)
	if p.meta, p.clusterID, err = l.openAsHolder(ctx, l.journal); err != nil {
		return p, l.journalError(err)
	}
	term, err := l.beginTerm(ctx, p.meta, p.clusterID)
	if err != nil {
		return p, l.journalError(err)
	}
	if err := l.load(ctx, &p, term, usedBefore); err != nil {
		return p, err
	}
	if term.Fences() {
		l.tasks.Go(p.logs.FenceAll)
	}
	return p, nil
}

// beginTerm removes what several active gateways have left. It then stores the number of this
// owner, if it or a predecessor uses writer epochs. Otherwise it returns fence.NoTerm.
func (l *lone) beginTerm(ctx context.Context, meta *metastore.Store, clusterID string) (*fence.Term, error) {
	if err := control.Retire(ctx, l.journal, l.log); err != nil {
		return nil, err
	}
	last, err := protocol.ReadTerm(meta)
	if err != nil || last == 0 && l.timedLease() == 0 {
		return fence.NoTerm(), err
	}
	return fence.NewTerm(clusterID, last+1, l.timedLease() > 0), retry(ctx, func() error {
		return meta.Commit(ctx, []journal.Change{metastore.SetNumber(metastore.KeyTerm, int64(last)+1)})
	})
}

// load builds the catalog and the logs, and reads the topics. It begins a new leader epoch if the
// journal was used before.
func (l *lone) load(ctx context.Context, p *parts, term *fence.Term, usedBefore bool) error {
	var newEpoch func(context.Context) (fence.Epoch, error)
	if term.Fences() {
		newEpoch = func(context.Context) (fence.Epoch, error) { return term.Next(), nil }
	}
	held := l.holderLease(p.meta)
	o := l.newOwner(held, p.meta, l.configs, newEpoch)
	deps := l.partitionDeps(held, p.meta, o.catalog)
	deps.Epochs, deps.Term, deps.ProducerIDs = &l.epochs, term, o.producerIDs
	p.catalog, p.logs = o.catalog.Reader, partition.New(l.partitionConfig(), deps)
	p.refreshTotals = func(ctx context.Context) error { return o.catalog.Refresh(ctx, time.Now()) }
	l.owner.Store(o)

	var topics []uuid.UUID
	if err := retry(ctx, func() (err error) { topics, err = o.catalog.Load(ctx, logsWithEpochs{p.logs, &l.epochs}); return err }); err != nil {
		return l.streamError(err)
	}
	if err := retry(ctx, func() error { return p.logs.RestoreSuspensions(ctx) }); err != nil || !usedBefore {
		return err
	}
	if err := retry(ctx, func() error { return l.epochs.Begin(ctx, p.meta, l.opts.Now(), topics) }); err != nil {
		return l.journalError(err)
	}
	return nil
}

func (l *lone) failure() error {
	if l.leaseLost() {
		return errLeaseLost
	}
	return nil
}

// ready fails while a timed lease cannot be renewed, because every send and poll is refused then. Only
// a gateway with standbys gives such a lease up. A server that is down is left to Store.Healthy.
func (l *lone) ready() error {
	if !l.acquiredJournal() || l.timedLease() == 0 || !l.server.Up() {
		return nil
	}
	own, ok := l.journal.(*journal.Journal)
	if !ok {
		return nil
	}
	if err := own.Lapsed(); err != nil {
		return fmt.Errorf("the lease cannot be renewed: %w", err)
	}
	return nil
}

func (*lone) excluded() error { return nil }

func (l *lone) acquiredJournal() bool { return l.lost.Load() != nil }

func (l *lone) holdsJournal() bool { return l.lost.Load() != nil && !l.leaseLost() }

func (l *lone) close() error {
	if l.journal == nil {
		return nil
	}
	return l.journal.Close()
}

// There is no other gateway to wait for, or to give partitions to.

func (*lone) Sync(context.Context) error                                  { return nil }
func (*lone) reassign(context.Context, map[backend.Partition]int32) error { return nil }

func (*lone) unassign(context.Context, []backend.Partition) ([]backend.Partition, error) {
	return nil, nil
}
func (*lone) handOver() {}

// logsWithEpochs gives new topics their leader epoch along with their partitions.
type logsWithEpochs struct {
	*partition.Logs
	epochs *epochs.Topics
}

func (l logsWithEpochs) Update(changes catalog.Changes) {
	for id, t := range changes {
		l.epochs.Set(id, t != nil)
	}
	l.Logs.Update(changes)
}
