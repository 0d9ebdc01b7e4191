package routed

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/peer"
)

type markerResult struct{ Err *peer.Error }

// leaderEpochs has the partitions that a gateway is believed to lead, with their leader epochs.
type leaderEpochs map[backend.Partition]int32

const (
	writeMarkers     peer.Method[[]backend.Marker, []markerResult]              = "backend.WriteMarkers"
	openTransactions peer.Method[leaderEpochs, []backend.TransactionalProducer] = "backend.OpenTransactions"
)

var (
	guardAppend            = newMethod("GuardAppend", reads, Store.GuardAppend)
	stable                 = newMethod("Stable", reads, Store.Stable)
	transactionalProducers = newMethod("TransactionalProducers", reads, Store.TransactionalProducers)
)

func (b *Backend) serveTransactions() {
	writeMarkers.Handle(b.peers, b.serveMarkers)
	openTransactions.Handle(b.peers, b.ownOpenTransactions)
	guardAppend.serveAsLeader(b)
	stable.serveAsLeader(b)
	transactionalProducers.serveAsLeader(b)
}

// GuardAppend implements backend.Transactions.
func (b *Backend) GuardAppend(ctx context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	return guardAppend.onLeader(ctx, b, w.Partition, w)
}

// Stable implements backend.Transactions.
func (b *Backend) Stable(ctx context.Context, p backend.Partition) (backend.Stable, error) {
	return stable.onLeader(ctx, b, p, p)
}

// TransactionalProducers implements backend.Transactions.
func (b *Backend) TransactionalProducers(ctx context.Context, p backend.Partition) ([]backend.TransactionalProducer, error) {
	return transactionalProducers.onLeader(ctx, b, p, p)
}

// WriteMarkers implements backend.Transactions. A marker whose outcome is unknown may still be
// written later, so its retry needs a higher coordinator epoch.
func (b *Backend) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	return scatter[backend.Marker, error]{
		partition: func(m backend.Marker) backend.Partition { return m.Partition },
		err:       func(err error) error { return err },
		local:     b.Store.WriteMarkers,
		remote:    b.sendMarkers,
	}.run(ctx, b, markers)
}

func (b *Backend) sendMarkers(ctx context.Context, node int32, markers []backend.Marker) []error {
	response, err := send(ctx, b, writeMarkers, writes, node, markers)
	if err != nil {
		return slices.Repeat([]error{err}, len(markers))
	}
	errs := make([]error, len(markers))
	for i, result := range response {
		errs[i] = remoteError(ctx, writes, node, result.Err.Err())
	}
	return errs
}

func (b *Backend) serveMarkers(ctx context.Context, markers []backend.Marker) (response []markerResult, _ error) {
	for _, err := range b.Store.WriteMarkers(ctx, markers) {
		response = append(response, markerResult{peer.NewError(unknownAsNotLeader(err))})
	}
	return response, nil
}

// OpenTransactions implements backend.Transactions. It fails unless the leader of every
// partition has responded.
func (b *Backend) OpenTransactions(ctx context.Context) ([]backend.TransactionalProducer, error) {
	var retry backoff
	for {
		open, err := b.gatherOpenTransactions(ctx)
		if !refused(err) || !retry.wait(ctx) {
			return open, err
		}
	}
}

func (b *Backend) gatherOpenTransactions(ctx context.Context) ([]backend.TransactionalProducer, error) {
	leaders, err := b.partitionsByLeader(ctx)
	if err != nil {
		return nil, err
	}
	var (
		mu    sync.Mutex
		all   []backend.TransactionalProducer
		calls errgroup.Group
	)
	for node, partitions := range leaders {
		calls.Go(func() error {
			open, err := send(ctx, b, openTransactions, reads, node, partitions)
			mu.Lock()
			defer mu.Unlock()
			all = append(all, open...)
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return nil, err
	}
	return all, nil
}

func (b *Backend) partitionsByLeader(ctx context.Context) (map[int32]leaderEpochs, error) {
	topics, err := b.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	leaders := map[int32]leaderEpochs{}
	for _, t := range topics {
		for index := range t.Partitions {
			p := backend.Partition{Topic: t.ID, Index: index}
			leader := b.Leader(p)
			if leader.ID == backend.NoGateway {
				return nil, fmt.Errorf("%w: %s-%d has no leader", backend.ErrNotLeader, t.Name, index)
			}
			if leaders[leader.ID] == nil {
				leaders[leader.ID] = leaderEpochs{}
			}
			leaders[leader.ID][p] = leader.Epoch
		}
	}
	return leaders, nil
}

// ownOpenTransactions returns the open transactions of partitions that this gateway has led
// throughout the call.
func (b *Backend) ownOpenTransactions(ctx context.Context, partitions leaderEpochs) ([]backend.TransactionalProducer, error) {
	if !b.leadsAll(partitions) {
		return nil, backend.ErrNotLeader
	}
	open, err := b.Store.OpenTransactions(ctx)
	if err != nil {
		return nil, err
	}
	if !b.leadsAll(partitions) {
		return nil, backend.ErrNotLeader
	}
	return slices.DeleteFunc(open, func(t backend.TransactionalProducer) bool {
		_, wanted := partitions[t.Partition]
		return !wanted
	}), nil
}

func (b *Backend) leadsAll(partitions leaderEpochs) bool {
	self := b.Membership().Self
	for p, epoch := range partitions {
		if b.Leader(p) != (backend.Leader{ID: self, Epoch: epoch}) {
			return false
		}
	}
	return true
}
