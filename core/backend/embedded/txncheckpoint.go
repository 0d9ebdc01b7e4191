package embedded

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

// A partition's transaction index is part of its checkpoint. Recovery compares the
// checkpoint with the log:
//
//   - The log ends at or after the checkpoint, as after kill -9. Recovery applies the
//     batches that follow it.
//   - The log ends before the checkpoint, as after a power failure. A lost marker has
//     reopened its transaction, whose start the index no longer knows. Recovery reads the
//     log again from a rewind point.
//   - The log has records that the index had forgotten, or it ends before the rewind
//     point, as after some restores. Recovery reads the whole log.

// rewindPoint is a safe place to start a replay: every transaction that is open
// at or after the offset end starts at or after the offset from.
type rewindPoint struct{ end, from int64 }

// txnCheckpoint is the stored form of transactions.
type txnCheckpoint struct {
	next      int64 // the index covers the batches below this offset
	trimmed   int64
	rewind    rewindPoint
	producers []byte
	aborted   []backend.AbortedTransaction // stored under keyAborted
}

func decodeTxnCheckpoint(b []byte) (*txnCheckpoint, error) {
	n := min(len(b), 1+4*8)
	v := &txnCheckpoint{producers: slices.Clone(b[n:])}
	return v, numbers(b[:n], &v.next, &v.trimmed, &v.rewind.end, &v.rewind.from)
}

// saveTransactions adds the index to a checkpoint. synced means that the whole
// log is on disk. w and mu are held.
func (p *partition) saveTransactions(b *batch, synced bool) {
	t := p.txns
	if !t.logged() {
		return
	}
	t.Trim(p.start)
	t.trimmed = p.start
	rewind := p.advanceRewind(synced)
	value := t.AppendProducers(appendNumbers(nil, p.next, t.trimmed, rewind.end, rewind.from))
	b.set(partitionKey(keyTransactions, p.topic.id, p.index), value)
	added, removed := t.TakeChanges()
	for _, a := range added {
		b.set(numberKey(keyAborted, p.topic.id, p.index, a.FirstOffset), appendNumbers(nil, a.ProducerID, a.MarkerOffset))
	}
	for _, first := range removed {
		b.delete(numberKey(keyAborted, p.topic.id, p.index, first))
	}
}

// advanceRewind returns the latest rewind point that a power failure cannot cut off. It
// keeps about one later point for each segment that is not on disk yet. w and mu are held.
func (p *partition) advanceRewind(synced bool) rewindPoint {
	t, durable := p.txns, p.durable
	if synced || p.syncWrites {
		durable = p.end
	}
	last, g := t.rewinds[len(t.rewinds)-1], p.last()
	if last.end <= durable || g != nil && last.end < g.base {
		t.rewinds = append(t.rewinds, rewindPoint{p.next, t.FirstUnstable(p.next)})
	}
	for len(t.rewinds) > 1 && t.rewinds[1].end <= durable {
		t.rewinds = t.rewinds[1:]
	}
	return t.rewinds[0]
}

// noteTransactional starts a checkpoint for a partition whose first transactional batch
// was written after its last checkpoint.
func (r *recovery) noteTransactional(b *record.Batch) {
	if r.txns == nil {
		r.txns = &txnCheckpoint{next: b.BaseOffset, rewind: rewindPoint{from: b.BaseOffset}}
	}
}

// transactions reconciles the transaction index with the recovered log, and
// reports whether its checkpoint is out of date.
func (r *recovery) transactions() (changed bool, _ error) {
	p, saved := r.p, r.txns
	if saved == nil {
		return false, nil
	}
	if err := p.meta.raiseLayout(layoutTransactions); err != nil {
		return false, err
	}
	index, err := txnindex.Restore(saved.producers, saved.aborted)
	if err != nil {
		return false, err
	}
	rewind, now := rewindPoint{saved.rewind.end, min(saved.rewind.from, p.next)}, p.clock.ms()
	whole := p.next < rewind.end || p.start < saved.trimmed || len(r.substitute) > 0
	if whole {
		rewind = rewindPoint{from: p.start}
	}
	if whole || p.next < saved.next {
		err = index.Rebuild(p.next, now, func(apply func(*record.Batch)) error { return r.replay(rewind.from, apply) })
	} else {
		err = r.replay(saved.next, func(b *record.Batch) { index.Apply(b, now) })
	}
	p.txns = &transactions{Index: index, trimmed: saved.trimmed, rewinds: []rewindPoint{rewind}}
	return whole || p.next != saved.next, err
}

// replay passes the intact batches that end at or after an offset to apply, in order.
func (r *recovery) replay(from int64, apply func(*record.Batch)) error {
	p := r.p
	for _, g := range p.segments[p.find(from):] {
		if g.next <= from {
			continue
		}
		at, err := p.entryAt(g, max(from, g.base))
		if err != nil {
			return err
		}
		err = p.scanSegment(context.Background(), g, at, func(b *record.Batch) error {
			if b.LastOffset() >= from {
				apply(b)
			}
			return nil
		}, func(*damage) {})
		if err != nil {
			return err
		}
	}
	return nil
}
