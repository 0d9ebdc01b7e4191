package embedded

import (
	"context"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

var _ backend.Transactions = (*Store)(nil)

// transactions is the transactional state of a partition. Changing it takes both of the
// partition's locks; reading it takes either.
type transactions struct {
	txnindex.Index
	// trimmed is the offset below which the index has forgotten aborted transactions.
	trimmed int64
	// rewinds is empty until the log has a transactional batch; see txncheckpoint.go.
	rewinds []rewindPoint
}

// logged reports whether the log has ever had a transactional batch.
func (t *transactions) logged() bool { return t != nil && len(t.rewinds) > 0 }

// apply records a transactional batch or a marker that is in the log.
func (t *transactions) apply(b *record.Batch, now int64) {
	if !t.logged() {
		t.rewinds = []rewindPoint{{from: b.BaseOffset}}
	}
	t.Apply(b, now)
}

// ensureTransactions returns the partition's state, and creates it if necessary; w and
// mu are held.
func (p *partition) ensureTransactions() *transactions {
	if p.txns == nil {
		p.txns = &transactions{}
	}
	return p.txns
}

// txnIndex returns the index for reading; w or mu is held.
func (p *partition) txnIndex() *txnindex.Index {
	if p.txns == nil {
		return &txnindex.Index{}
	}
	return &p.txns.Index
}

// stable returns the decided part of the log; mu is held.
func (p *partition) stable() backend.Stable { return p.txnIndex().Stable(p.bounds()) }

// inTransaction reports whether a producer has an open transaction; w or mu is held.
func (p *partition) inTransaction(producerID int64) bool { return p.txnIndex().IsOpen(producerID) }

func (p *partition) id() backend.Partition {
	return backend.Partition{Topic: p.topic.id, Index: p.index}
}

// GuardAppend implements backend.Transactions.
func (s *Store) GuardAppend(_ context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	if err := s.enter(); err != nil {
		return backend.Guard{}, err
	}
	defer s.life.RUnlock()
	p, err := s.partition(w.Partition)
	if err != nil {
		return backend.Guard{}, err
	}
	p.w.Lock()
	defer p.w.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.usable(); err != nil {
		return backend.Guard{}, err
	}
	return p.ensureTransactions().Guard(w, s.ms())
}

// WriteMarkers implements backend.Transactions. Markers may use the disk space that
// records leave to metadata, so that transactions can end on a full disk.
func (s *Store) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	results := s.appendAll(ctx, len(markers), func(i int) (backend.Appended, *pendingSync) {
		p, err := s.partition(markers[i].Partition)
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			err = s.keeper.roomForMetadata()
		}
		if err != nil {
			return refused(err), nil
		}
		return p.appendMarker(markers[i])
	})
	errs := make([]error, len(results))
	for i := range results {
		errs[i] = results[i].Err
	}
	return errs
}

// appendMarker writes one marker. It returns the sync to wait for, if any.
func (p *partition) appendMarker(m backend.Marker) (backend.Appended, *pendingSync) {
	p.w.Lock()
	defer p.w.Unlock()
	if err := p.checkUsable(); err != nil {
		return refused(err), nil
	}
	now := p.store.ms()
	b, err := p.txnIndex().CheckMarker(m, now)
	if err != nil {
		return refused(err), nil
	}
	return p.appendBatch(&b, now)
}

// expireTransactional forgets idle transactional producers; w is held.
func (p *partition) expireTransactional(now, expiration int64) {
	if p.txns == nil {
		return
	}
	p.mu.Lock()
	expired := p.txns.Expire(now, expiration)
	p.mu.Unlock()
	if expired && p.txns.logged() {
		p.store.keeper.note(p, 0)
	}
}

// Stable implements backend.Transactions.
func (s *Store) Stable(_ context.Context, id backend.Partition) (stable backend.Stable, err error) {
	err = s.inspect(id, func(p *partition) { stable = p.stable() })
	return stable, err
}

// TransactionalProducers implements backend.Transactions.
func (s *Store) TransactionalProducers(_ context.Context, id backend.Partition) (all []backend.TransactionalProducer, err error) {
	err = s.inspect(id, func(p *partition) {
		all = p.txnIndex().Describe(id, s.ms(), s.opts.ProducerExpiration.Milliseconds())
	})
	return all, err
}

// inspect calls read with the mu of a usable partition held.
func (s *Store) inspect(id backend.Partition, read func(*partition)) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.life.RUnlock()
	p, err := s.partition(id)
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.usable(); err != nil {
		return err
	}
	read(p)
	return nil
}

// OpenTransactions implements backend.Transactions. It leaves out offline partitions.
func (s *Store) OpenTransactions(context.Context) ([]backend.TransactionalProducer, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.life.RUnlock()
	s.mu.RLock()
	topics := slices.Collect(maps.Values(s.byID))
	s.mu.RUnlock()
	var all []backend.TransactionalProducer
	for _, t := range topics {
		for _, p := range *t.partitions.Load() {
			p.mu.Lock()
			if p.usable() == nil {
				all = append(all, p.txnIndex().Open(p.id())...)
			}
			p.mu.Unlock()
		}
	}
	return all, nil
}
