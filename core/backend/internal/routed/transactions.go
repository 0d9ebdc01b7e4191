package routed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

type markerResult struct{ Err *peer.Error }

// leaderEpochs has the partitions that a gateway is believed to lead, with their leader epochs.
type leaderEpochs map[backend.Partition]int32

const (
	writeMarkers     peer.Method[[]backend.Marker, []markerResult]              = "backend.WriteMarkers"
	openTransactions peer.Method[leaderEpochs, []backend.TransactionalProducer] = "backend.OpenTransactions"
)

var (
	guardAppend            = newMethod("GuardAppend", leaderRead, Store.GuardAppend)
	stable                 = newMethod("Stable", leaderRead, Store.Stable)
	transactionalProducers = newMethod("TransactionalProducers", leaderRead, Store.TransactionalProducers)
)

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
	return scaleout.Scatter[backend.Marker, error]{
		Partition: func(m backend.Marker) backend.Partition { return m.Partition },
		Attempt:   func(node int32, markers []backend.Marker) []error { return b.writeMarkersAt(ctx, node, markers) },
		Err:       func(err error) error { return err },
	}.ToLeaders(ctx, b.router, markers)
}

func (b *Backend) writeMarkersAt(ctx context.Context, node int32, markers []backend.Marker) []error {
	if !b.isRemote(node) {
		return b.Store.WriteMarkers(ctx, markers)
	}
	response, err := scaleout.Send(ctx, b.router, node, writeMarkers, markers)
	if err != nil {
		return slices.Repeat([]error{err}, len(markers))
	}
	errs := make([]error, len(markers))
	for i, result := range response {
		errs[i] = scaleout.Interrupted(ctx, node, result.Err.Err())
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
	topics, err := b.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	var (
		partitions []backend.Partition
		mu         sync.Mutex
		all        []backend.TransactionalProducer
	)
	for _, t := range topics {
		for index := range t.Partitions {
			partitions = append(partitions, backend.Partition{Topic: t.ID, Index: index})
		}
	}
	err = b.router.Each(ctx, partitions, func(node int32, led []backend.Partition) error {
		if node == backend.NoGateway {
			return b.checkDeleted(ctx, led)
		}
		epochs := leaderEpochs{}
		for _, p := range led {
			epochs[p] = b.Leader(p).Epoch
		}
		open, err := scaleout.Send(ctx, b.router, node, openTransactions, epochs)
		mu.Lock()
		defer mu.Unlock()
		all = append(all, open...)
		return err
	})
	if err != nil {
		return nil, scaleout.ReadOnly(err)
	}
	return all, nil
}

// checkDeleted returns backend.ErrNotLeader unless partitions without a leader have been deleted.
func (b *Backend) checkDeleted(ctx context.Context, partitions []backend.Partition) error {
	for _, p := range partitions {
		if t, err := b.TopicByID(ctx, p.Topic); !errors.Is(err, backend.ErrUnknownTopic) {
			return cmp.Or(err, fmt.Errorf("%w: %s-%d has no leader", backend.ErrNotLeader, t.Name, p.Index))
		}
	}
	return nil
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
