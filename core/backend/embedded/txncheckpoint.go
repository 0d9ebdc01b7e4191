package embedded

import (
	"context"
	"math"
	"slices"
	"strconv"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

// This file saves and recovers a partition's transaction index: the in-memory record of its open
// and aborted transactions, which read_committed fetches need.
//
// The index is saved with the partition's checkpoint, a periodic snapshot of its state in the
// metadata store. The checkpoint and the log are not written atomically, so recovery has three
// cases:
//
//   - The log ends at or after the checkpoint, as after kill -9. Recovery loads the saved index and
//     applies the batches that follow it.
//   - The log ends before the checkpoint, as after a power failure. Recovery rebuilds the index
//     by reading the log from a rewind point (see rewindPoint). A transaction keeps the outcome that
//     the saved index has, even if its marker is lost.
//   - The files do not match the checkpoint, as after some restores from a backup. Recovery then
//     reads the whole log. It detects this case if the log has old records whose transactions the
//     index has dropped, ends before the rewind point, or has other versions of compacted segments.

// rewindPoint says how far back recovery must read to find all open transactions. It records two
// offsets at one moment: the log end offset ("end"), and the first offset of the oldest open
// transaction ("from"). If the recovered log still reaches "end", then every transaction that is
// open in it began at or after "from".
type rewindPoint struct{ end, from int64 }

// txnCheckpoint is a partition's transaction index as it is saved in the metadata store.
type txnCheckpoint struct {
	next int64 // the index covers the batches below this offset
	// trimmed is the log start offset at the time. Aborted transactions below it were dropped.
	trimmed int64
	rewind  rewindPoint
	// producers is the state of the transactional producers, as encoded by txnindex.
	producers []byte
	aborted   []backend.AbortedTransaction // stored under keyAborted
}

// decodeTxnCheckpoint parses a value of keyTransactions: a version byte, four 8-byte offsets, and
// then the encoded producers. The aborted transactions are loaded separately.
func decodeTxnCheckpoint(b []byte) (*txnCheckpoint, error) {
	n := min(len(b), 1+4*8)
	v := &txnCheckpoint{producers: slices.Clone(b[n:])}
	return v, decodeNumbers(b[:n], &v.next, &v.trimmed, &v.rewind.end, &v.rewind.from)
}

// saveTransactions adds the transaction index to the metadata batch of a checkpoint. It does
// nothing if the log has never had a transactional batch. synced means that the whole log is on
// disk. The caller holds both of the partition's locks, p.w and p.mu.
func (p *partition) saveTransactions(b *batch, synced bool) {
	t := p.txns
	if !t.everUsed() {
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

// advanceRewind updates the partition's list of rewind points, and returns the one to save. That is
// the latest point whose end is already synced, so that the log still reaches it after a power
// failure. Later points are kept as candidates, about one for each unsynced segment, and take its
// place as the syncs catch up. The caller holds p.w and p.mu.
func (p *partition) advanceRewind(synced bool) rewindPoint {
	t, syncedEnd := p.txns, p.syncedBelow
	if synced || p.syncWrites {
		syncedEnd = p.highWatermark
	}
	last, g := t.rewinds[len(t.rewinds)-1], p.last()
	if last.end <= syncedEnd || g != nil && last.end < g.base {
		t.rewinds = append(t.rewinds, rewindPoint{p.next, t.FirstUnstable(p.next)})
	}
	for len(t.rewinds) > 1 && t.rewinds[1].end <= syncedEnd {
		t.rewinds = t.rewinds[1:]
	}
	return t.rewinds[0]
}

// ensureTxnCheckpoint is called for each transactional batch that recovery scans. If the partition
// has no saved index, this is its first such batch. The function then creates an empty checkpoint
// that ends just before the batch, so that recovery.recoverTransactions replays the log from there.
func (r *recovery) ensureTxnCheckpoint(b *record.Batch) {
	if r.txns == nil {
		r.txns = &txnCheckpoint{next: b.BaseOffset, rewind: rewindPoint{from: b.BaseOffset}}
	}
}

// recoverTransactions reconciles the transaction index with the recovered log, and
// reports whether its checkpoint is out of date.
func (r *recovery) recoverTransactions() (changed bool, _ error) {
	p, saved := r.p, r.txns
	if saved == nil {
		return false, nil
	}
	// Raise the store's format version, so that releases without transactions refuse to open it.
	if err := p.meta.raiseLayout(layoutTransactions); err != nil {
		return false, err
	}
	index, err := txnindex.Restore(saved.producers, saved.aborted)
	if err != nil {
		return false, err
	}
	rewind, now := rewindPoint{saved.rewind.end, min(saved.rewind.from, p.next)}, p.clock.ms()
	// replayAll is the third case in the comment at the top of this file. r.substitute lists the
	// compacted segments whose file is a different version from the one that the metadata names.
	covered := saved.next
	replayAll := p.start < saved.trimmed || len(r.substitute) > 0
	if replayAll {
		covered = 0 // the log may have aborted transactions that the index has dropped
	}
	replayAll = replayAll || p.next < rewind.end
	// The lost offsets from first up to next may have had markers that the saved index lacks.
	lost := func(first, next int64) {
		if next <= covered {
			return
		}
		for id := range index.Settle(txnindex.Loss{At: first}) {
			p.logger().Warn("a transaction is open where a partition has lost records; it is aborted and its producer is fenced, unless the coordinator can prove a commit",
				zap.Int64("producer_id", id), zap.String("producer_id_string", strconv.FormatInt(id, 10)),
				zap.Int64("offset", first))
		}
	}
	if replayAll {
		rewind = rewindPoint{from: p.start}
	}
	if replayAll || p.next < saved.next {
		err = index.Rebuild(p.next, covered, now, func(apply func(*record.Batch)) error { return r.replay(rewind.from, apply, lost) })
	} else {
		err = r.replay(saved.next, func(b *record.Batch) { index.Apply(b, now) }, lost)
	}
	if p.next < saved.next {
		lost(p.next, math.MaxInt64)
	}
	p.txns = &transactions{Index: index, trimmed: saved.trimmed, rewinds: []rewindPoint{rewind}}
	return replayAll || p.next != saved.next, err
}

// replay calls apply, in order, for each intact batch that ends at or after the offset from. It
// calls lost for damaged bytes, and for the offsets of a segment that is short or missing.
func (r *recovery) replay(from int64, apply func(*record.Batch), lost func(first, next int64)) error {
	p := r.p
	for i := p.segmentIndexFor(from); i < len(p.segments); i++ {
		g := p.segments[i]
		if i > 0 && p.segments[i-1].next < g.base {
			lost(p.segments[i-1].next, g.base)
		}
		if g.next <= from {
			continue
		}
		entry, err := p.indexEntryAt(g, max(from, g.base))
		if err != nil {
			return err
		}
		err = p.scanSegment(context.Background(), g, entry, func(b *record.Batch) error {
			if b.LastOffset() >= from {
				apply(b)
			}
			return nil
		}, func(d *damage) { lost(d.first, d.next) })
		if err != nil {
			return err
		}
	}
	return nil
}
