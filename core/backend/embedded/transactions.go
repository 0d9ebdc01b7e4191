package embedded

import (
	"cmp"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

// transactions is a partition's index of open and aborted transactions. Changing it takes both of
// the partition's locks, w and mu; reading it takes either. "w is held" means that the caller must
// hold that lock.
type transactions struct {
	txnindex.Index
	// trimmed is the offset below which the index has forgotten aborted transactions.
	trimmed int64
	// rewinds are the offsets from which recovery could reread the log to rebuild the index.
	// The list is empty until the log has a transactional batch.
	rewinds []rewindPoint
}

// everUsed reports whether the log has ever had a transactional batch.
func (t *transactions) everUsed() bool { return t != nil && len(t.rewinds) > 0 }

// apply records a transactional batch or a marker that is in the log.
func (t *transactions) apply(b *record.Batch, now int64) {
	if !t.everUsed() {
		t.rewinds = []rewindPoint{{from: b.BaseOffset}}
	}
	t.Apply(b, now)
}

// ensureTransactions returns the partition's transaction index, and creates it if necessary; w and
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

// stable returns the last stable offset and the aborted transactions; mu is
// held.
func (p *partition) stable() backend.Stable { return p.txnIndex().Stable(p.bounds()) }

// inTransaction reports whether a producer has an open transaction; w or mu is held.
func (p *partition) inTransaction(producerID int64) bool { return p.txnIndex().IsOpen(producerID) }

func (p *partition) id() backend.Partition {
	return backend.Partition{Topic: p.topic.id, Index: p.index}
}

// guardAppend returns the backend.Guard that a transactional batch must present to be appended. The
// guard becomes invalid when the transaction ends, so that a late batch cannot reopen it.
func (p *partition) guardAppend(w backend.TransactionalWrite) (backend.Guard, error) {
	p.w.Lock()
	defer p.w.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	// checkSource rejects producers, which have no source cluster (""), if the topic is a mirror: a
	// read-only copy of another cluster's topic.
	if err := cmp.Or(p.checkUsableLocked(), p.topic.checkSource("")); err != nil {
		return backend.Guard{}, err
	}
	return p.ensureTransactions().Guard(w, p.clock.ms())
}

// appendMarker writes the control batch that commits or aborts a transaction. It also returns the
// sync to wait for, if any.
func (p *partition) appendMarker(m backend.Marker) (backend.Appended, *pendingSync) {
	p.w.Lock()
	defer p.w.Unlock()
	if err := p.checkUsable(); err != nil {
		return refused(err), nil
	}
	now := p.clock.ms()
	b, err := p.txnIndex().CheckMarker(m, now)
	if err != nil {
		return refused(err), nil
	}
	if p.topic.mirrorSource() != "" {
		// A mirror, a copy of another cluster's topic, rejects producers, so the transaction has no
		// records here. Report success without writing: an error would keep the transaction open
		// for as long as the topic is a mirror.
		return backend.Appended{}, nil
	}
	return p.appendBatch(&b, now)
}

// expireTxnProducers forgets idle transactional producers; w is held.
func (p *partition) expireTxnProducers(now, expiration int64) {
	if p.txns == nil {
		return
	}
	p.mu.Lock()
	expired := p.txns.Expire(now, expiration)
	p.mu.Unlock()
	if expired && p.txns.everUsed() {
		p.checkpoints.markDirty(p, 0) // schedules a checkpoint; 0 bytes were appended
	}
}
