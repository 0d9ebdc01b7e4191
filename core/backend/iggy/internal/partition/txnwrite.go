package partition

import (
	"context"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// WriteMarkers implements backend.Transactions. A marker is queued and sent like a batch.
func (l *Logs) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	now := l.env.Now().UnixMilli()
	results := l.appendAll(ctx, len(markers), func(i int, b *pending) *backend.Append {
		m := markers[i]
		b.marker = &m
		return &backend.Append{Partition: m.Partition, Batch: record.Marker{
			ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Commit: m.Commit,
		}.Batch(now)}
	})
	errs := make([]error, len(results))
	for i := range results {
		errs[i] = results[i].Err
	}
	return errs
}

func (b *pending) transactional() bool { return b.batch.Transactional() }

// independent returns how many of the first batches can share a request. The index judges
// each as if the others were not there. That is right only while a producer's entries are
// batches of one kind and epoch.
func independent(batches []*pending) int {
	if len(batches) == 1 || !slices.ContainsFunc(batches, (*pending).transactional) {
		return len(batches)
	}
	firsts := make(map[int64]*record.Batch, len(batches))
	for i, next := range batches {
		b := &next.batch
		switch first := firsts[b.ProducerID]; {
		case first == nil:
			firsts[b.ProducerID] = b
		case first.Control() || b.Control() || first.Transactional() != b.Transactional() || first.ProducerEpoch != b.ProducerEpoch:
			return i
		}
	}
	return len(batches)
}

// judge applies the rules for idempotent and transactional producers to the next batch of a
// request. For a duplicate it returns the offset of the original. drafted is true if the
// result depends on the request's earlier batches.
func (w *writer) judge(r *request, b *pending, now, expiration int64) (offset int64, duplicate, drafted bool, err error) {
	id := b.batch.ProducerID
	if id < 0 && !b.transactional() && !b.batch.Control() {
		return 0, false, false, nil
	}
	// These call inTransaction, which takes the lock.
	var sequenced bool
	if id >= 0 && b.marker == nil {
		offset, duplicate, drafted, err = r.draft.CheckSkipping(&b.batch, b.guard.Skipped, now, expiration)
		sequenced = drafted || w.producers.Knows(id, now, expiration)
	}
	w.p.mu.Lock()
	defer w.p.mu.Unlock()
	index := &w.p.txns.index
	if b.marker != nil {
		_, err = index.CheckMarker(*b.marker, now)
		return 0, false, false, err
	}
	if fenced := index.CheckEpoch(id, b.batch.ProducerEpoch); fenced != nil {
		return 0, false, false, fenced
	}
	if !duplicate && err == nil {
		err = index.Admit(&b.batch, b.guard, sequenced)
	}
	if limit := w.env.maxAborted(); !duplicate && err == nil && b.transactional() && !index.IsOpen(id) && w.env.aborted.Load() >= limit {
		err = fmt.Errorf("%w: the logs hold the maximum of %d aborted transactions; delete or compact older records", backend.ErrStorage, limit)
	}
	return offset, duplicate, drafted, err
}

// inTransaction reports whether a producer has an open transaction.
func (p *Partition) inTransaction(producerID int64) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.txns.index.IsOpen(producerID)
}

// beginRequest leaves it to the writer to apply the end of the log, until endRequest. If the
// request is transactional, it makes sure that the journal has the partition as active.
func (p *Partition) beginRequest(ctx context.Context, r *request) error {
	transactional := slices.ContainsFunc(r.batches, (*pending).transactional)
	p.mu.Lock()
	t := &p.txns
	if t.sending = true; transactional {
		t.usedAt = p.env.Now()
	}
	announced := t.saved.active
	p.mu.Unlock()
	if !transactional || announced {
		return nil
	}
	return p.activate(ctx, r.base)
}

// applyRequest applies a request whose batches are stored and have their offsets, and ends it.
// If other messages precede them, catchUp applies both.
func (p *Partition) applyRequest(batches []record.Batch) {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := &p.txns
	if t.sending = false; !t.active || t.covered != batches[0].BaseOffset {
		return
	}
	now := p.env.Now().UnixMilli()
	for i := range batches {
		t.index.Apply(&batches[i], now)
	}
	t.covered = batches[len(batches)-1].LastOffset() + 1
}

// endRequest ends a request that was not applied. Readers may be waiting for what it has left
// in the log.
func (p *Partition) endRequest() {
	p.mu.Lock()
	wake := p.txns.sending && p.txns.active
	p.txns.sending = false
	p.mu.Unlock()
	if wake {
		p.watchers.Wake()
	}
}
