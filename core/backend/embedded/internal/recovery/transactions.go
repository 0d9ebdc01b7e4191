package recovery

import (
	"context"
	"math"
	"strconv"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

// This file recovers a partition's transaction index: the in-memory record of its open
// and aborted transactions, which read_committed fetches need.
//
// The index is saved with the partition's checkpoint, a periodic snapshot of its state in the
// metadata store. The checkpoint and the log are not written atomically, so recovery has three
// cases:
//
//   - The log ends at or after the checkpoint, as after kill -9. Recovery loads the saved index and
//     applies the batches that follow it.
//   - The log ends before the checkpoint, as after a power failure. Recovery rebuilds the index
//     by reading the log from a rewind point (see schema.RewindPoint). A transaction keeps the outcome that
//     the saved index has, even if its marker is lost.
//   - The files do not match the checkpoint, as after some restores from a backup. Recovery then
//     reads the whole log. It detects this case if the log has old records whose transactions the
//     index has dropped, ends before the rewind point, or has other versions of compacted segments.
//
// If records are lost that the checkpoint does not cover, a transaction that is open before them is in
// doubt (txnindex/loss.go). Only a marker with the next epoch (KIP-890) commits it. Any other aborts it,
// and fences the producer. Two losses leave no trace: a power failure that takes the checkpoint too, and a
// repair that precedes a later loss of meta/. The next marker of a producer that keeps its epoch can then
// decide two transactions.

// ensureTxnCheckpoint is called for each transactional batch that recovery scans. If the partition
// has no saved index, this is its first such batch. The function then creates an empty checkpoint
// that ends just before the batch, so that recovery.recoverTransactions replays the log from there.
func (r *recovery) ensureTxnCheckpoint(b *record.Batch) {
	if r.txns == nil {
		r.txns = &schema.TxnCheckpoint{Next: b.BaseOffset, Rewind: schema.RewindPoint{From: b.BaseOffset}}
	}
}

// recoverTransactions reconciles the transaction index with the recovered log, and
// reports whether its checkpoint is out of date.
func (r *recovery) recoverTransactions() (changed bool, _ error) {
	saved := r.txns
	if saved == nil {
		return false, nil
	}
	rewind := schema.RewindPoint{End: saved.Rewind.End, From: min(saved.Rewind.From, r.offsets.Next)}
	now := r.Now().UnixMilli()
	// replayAll is the third case in the comment at the top of this file. r.substitute lists the
	// compacted segments whose file is a different version from the one that the metadata names.
	covered := saved.Next
	replayAll := r.offsets.Start < saved.Trimmed || len(r.substitute) > 0
	if replayAll {
		covered = 0 // the log may have aborted transactions that the index has dropped
	}
	replayAll = replayAll || r.offsets.Next < rewind.End
	if replayAll {
		rewind = schema.RewindPoint{From: r.offsets.Start}
	}
	index, err := r.producers.RestoreTransactions(saved, rewind)
	if err != nil {
		return false, err
	}
	// lost is called for the lost offsets from first up to next. Unless the saved index covers them, they may have
	// had markers that it lacks, so the transactions that are open there are in doubt.
	lost := func(first, next int64) {
		if next <= covered {
			return
		}
		for id := range index.Settle(txnindex.Loss{At: first}) {
			r.logger().Warn("a transaction is open where a partition has lost records; it is aborted and its producer is fenced, unless the coordinator can prove a commit",
				zap.Int64("producer_id", id), zap.String("producer_id_string", strconv.FormatInt(id, 10)),
				zap.Int64("offset", first))
		}
	}
	if replayAll || r.offsets.Next < saved.Next {
		// The stored producers may have epochs that the log has lost, so only the log counts.
		b := r.Meta.Batch()
		b.ClearPrefix(r.p.ID().Key(schema.KeyFinished))
		if err := b.Commit(kv.Buffered); err != nil {
			return false, err
		}
		err = index.Rebuild(r.offsets.Next, covered, now, func(apply func(*record.Batch)) error { return r.replay(rewind.From, apply, lost) })
	} else {
		err = r.replay(saved.Next, func(b *record.Batch) { index.Apply(b, now) }, lost)
	}
	if r.offsets.Next < saved.Next {
		lost(r.offsets.Next, math.MaxInt64)
	}
	return replayAll || r.offsets.Next != saved.Next, err
}

// replay calls apply, in order, for each intact transactional batch that ends at or after the offset from. It
// calls lost for damaged bytes, and for the offsets of a segment that is short or missing.
func (r *recovery) replay(from int64, apply func(*record.Batch), lost func(first, next int64)) error {
	for i := segment.IndexFor(r.segments, from); i < len(r.segments); i++ {
		g := r.segments[i]
		if i > 0 && r.segments[i-1].Next < g.Base {
			lost(r.segments[i-1].Next, g.Base)
		}
		if g.Next <= from {
			continue
		}
		entry, err := r.p.Reader().IndexEntryAt(g, max(from, g.Base))
		if err != nil {
			return err
		}
		err = r.p.Reader().Scan(context.Background(), g, entry, func(b *record.Batch) error {
			if b.LastOffset() < from || !b.Transactional() {
				return nil
			}
			err := r.producers.Load(b.ProducerID)
			apply(b)
			return err
		}, func(d *segment.Damage) { lost(d.First, d.Next) })
		if err != nil {
			return err
		}
	}
	return nil
}
