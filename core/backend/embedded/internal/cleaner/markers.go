package cleaner

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// This file has the parts of a compaction pass that deal with transactions. A marker is the control
// batch that commits or aborts a transaction.

// syncMarkers syncs the transaction markers that the pass relies on. If a power
// failure lost a commit marker, its transaction could still be aborted after
// compaction had removed older records with the same keys.
func (rw *rewriter) syncMarkers() error {
	// A marker can be in a later segment than those that this pass rewrites. markersIn lists
	// these later segments.
	if len(rw.markersIn) == 0 {
		return nil
	}
	return rw.syncer.SyncFiles(rw.p, rw.markersIn...)
}

// outcome returns how a batch's transaction ended. A pass never reads an open
// transaction. A batch that is not transactional counts as committed.
func (rw *rewriter) outcome(b record.Batch) compaction.Outcome {
	if b.Transactional() {
		if _, aborted := rw.findAborted(b.ProducerID, b.BaseOffset); aborted {
			return compaction.Aborted
		}
	}
	return compaction.Committed
}

// expireMarker is retain for a marker whose transaction has no records left in the log. Such a marker is
// removed in two steps, like a tombstone: one pass sets its delete horizon (KIP-534), and the first
// pass after that time drops it. endsSegment is true if the marker is the new segment's last batch.
func (rw *rewriter) expireMarker(ctx context.Context, b record.Batch, endsSegment bool) (_ []byte, err error) {
	horizon, hasHorizon := b.DeleteHorizon()
	if hasHorizon && rw.now < horizon {
		return b.Bytes, nil
	}
	switch {
	case hasHorizon && endsSegment:
		// Replace the marker with an empty batch, so that consumers can advance to the next segment.
		return segment.EmptyBatch(b.BaseOffset, b.LastOffset()+1, b.LeaderEpoch).Bytes, nil
	case hasHorizon: // the horizon has passed, so drop the marker
		return nil, nil
	}
	// The marker has no horizon yet. The retainer, which copies the selected records of a batch,
	// encodes the whole marker again with a horizon.
	if _, err := rw.retainer.Select(ctx, b, len(b.Bytes), func(*record.Record) bool { return true }); err != nil {
		return nil, err
	}
	rw.buf, err = rw.retainer.Append(ctx, rw.buf[:0], b, compaction.DeleteHorizon(&rw.cfg, rw.now))
	return rw.buf, err
}
