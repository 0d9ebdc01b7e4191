package embedded

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// This file has the parts of a compaction pass that deal with transactions. A marker is the control
// batch that commits or aborts a transaction.

// syncMarkers syncs the transaction markers that the pass relies on. If a power
// failure lost a commit marker, its transaction could still be aborted after
// its records had superseded others.
func (c *rewriter) syncMarkers() error {
	// A marker can be in a later segment than those that this pass rewrites. markersIn lists
	// these later segments.
	if len(c.markersIn) == 0 {
		return nil
	}
	return c.p.syncFiles(c.markersIn...)
}

// outcome returns how a batch's transaction ended. A pass never reads an open
// transaction.
func (c *rewriter) outcome(b record.Batch) compaction.Outcome {
	if b.Transactional() {
		if _, aborted := c.findAborted(b.ProducerID, b.BaseOffset); aborted {
			return compaction.Aborted
		}
	}
	return compaction.Committed
}

// expireMarker handles a marker whose transaction has no records left in the log. Such a marker is
// removed in two steps, like a tombstone: one pass sets its delete horizon (KIP-534), and the first
// pass after that time drops it. endsSegment says that it is the last batch of the new segment.
func (c *rewriter) expireMarker(ctx context.Context, b record.Batch, endsSegment bool) (err error) {
	horizon, hasHorizon := b.DeleteHorizon()
	if hasHorizon && c.now < horizon {
		return c.put(ctx, b.Bytes) // keeps the marker: put writes to the new segment
	}
	c.changed = true
	switch {
	case hasHorizon && endsSegment:
		// Replace the marker with an empty batch, so that readers can advance to the next segment.
		return c.put(ctx, emptyBatch(b.BaseOffset, b.LastOffset()+1, b.LeaderEpoch).Bytes)
	case hasHorizon: // the horizon has passed, so drop the marker
		return nil
	}
	// The marker has no horizon yet. Select all its records, and encode it again with one.
	if _, err := c.retainer.Select(ctx, b, len(b.Bytes), func(*record.Record) bool { return true }); err != nil {
		return err
	}
	if c.buf, err = c.retainer.Append(ctx, c.buf[:0], b, compaction.DeleteHorizon(&c.cfg, c.now)); err != nil {
		return err
	}
	return c.put(ctx, c.buf)
}

// shrinkAbortIndex drops from the partition's transaction index the aborted transactions whose
// records earlier passes have removed.
func (c *rewriter) shrinkAbortIndex() {
	p := c.p
	p.w.Lock()
	defer p.w.Unlock()
	if !p.txns.everUsed() {
		return
	}
	p.mu.Lock()
	p.txns.Compacted(&c.markers) // c.markers knows which transactions have no records left
	p.mu.Unlock()
	c.checkpoints.markDirty(p, 0) // schedules a checkpoint; 0 bytes were appended
}
