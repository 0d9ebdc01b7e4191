package iggy

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
)

var (
	_ backend.Transactions = (*Store)(nil)
	_ backend.OffsetLimit  = (*Store)(nil)
)

// AdmitOffsets implements backend.OffsetLimit.
func (s *Store) AdmitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	o, err := s.owning(ctx)
	if err != nil {
		return err
	}
	return o.groups.AdmitOffsets(ctx, group, commits)
}

// GuardAppend implements backend.Transactions.
func (s *Store) GuardAppend(ctx context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	p, err := s.partition(ctx, w.Partition)
	if err != nil {
		return backend.Guard{}, err
	}
	return p.GuardAppend(ctx, w)
}

// WriteMarkers implements backend.Transactions.
func (s *Store) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	if err := s.leading(ctx); err != nil {
		return slices.Repeat([]error{err}, len(markers))
	}
	return s.logs.WriteMarkers(ctx, markers)
}

// Stable implements backend.Transactions.
func (s *Store) Stable(ctx context.Context, id backend.Partition) (backend.Stable, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return backend.Stable{}, err
	}
	return p.Stable(ctx)
}

// TransactionalProducers implements backend.Transactions.
func (s *Store) TransactionalProducers(ctx context.Context, id backend.Partition) ([]backend.TransactionalProducer, error) {
	p, err := s.partition(ctx, id)
	if err != nil {
		return nil, err
	}
	return p.TransactionalProducers(ctx)
}

// OpenTransactions implements backend.Transactions.
func (s *Store) OpenTransactions(ctx context.Context) ([]backend.TransactionalProducer, error) {
	if err := s.leading(ctx); err != nil {
		return nil, err
	}
	if err := s.mode.Sync(ctx); err != nil { // so that the result covers partitions that have just been assigned here
		return nil, unavailable(err)
	}
	return s.logs.OpenTransactions(ctx)
}

// Transactional implements backend.Backend.
func (*Store) Transactional() bool { return true }
