package embedded

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

// This file runs a compaction pass and writes its output. The pass merges each "group" of
// consecutive segments into one new segment, without the records that newer ones supersede. A
// record or batch is "dirty" if no earlier pass has compacted it.

// rewriter is one compaction pass over a partition. It rewrites segments oldest
// first, so that a tombstone is never removed before the records that it
// deletes.
type rewriter struct {
	compactionPlan
	*logStorage
	replacer *segmentReplacer
	memory   int64 // Compaction.Memory

	now       int64            // ms since the epoch
	producers map[int64]int64  // producer ID → base offset of its last batch
	pass      *compaction.Pass // has the latest offset of each record key, and judges records
	// retainer copies a batch with only the selected records.
	retainer record.Retainer
	throttle *compaction.Throttle
	// findAborted looks up the aborted transaction that a batch belongs to. It is recreated for
	// each scan of the log.
	findAborted func(producerID, offset int64) (backend.AbortedTransaction, bool)
	// markers tracks which commit and abort markers no longer have any records.
	markers txnindex.Markers

	// The state of the segment that is being written.
	out     *segment
	to      io.Writer
	changed bool
	buf     []byte
}

// compact runs one pass over the segments of a plan. It finds the latest offset of each record key
// (compactkeys.go), rewrites the segments without the superseded records, and stores the offset up
// to which the log is now compacted. If it stops early, the log is still consistent, and the next
// pass starts over.
func (c *compactor) compact(ctx context.Context, plan compactionPlan) error {
	p := plan.p
	began, end := time.Now(), plan.segments[len(plan.segments)-1].next
	w := &rewriter{
		compactionPlan: plan, logStorage: c.logStorage, replacer: c.replacer, memory: c.limits.Memory,
		now:      c.clock.ms(),
		pass:     compaction.NewPass(plan.firstDirty, end, c.keyLimit),
		throttle: compaction.NewThrottle(c.limits.Rate),
	}
	var bytesBefore, bytesAfter int64
	if err := w.prepare(); err != nil {
		return err
	}
	if err := w.indexKeys(ctx); err != nil {
		return err
	}
	if w.pass.End() < end {
		p.logger().Info("partition's record keys exceed storage.compaction.memory; compacting in several passes",
			zap.Int64("from", w.firstDirty), zap.Int64("to", w.pass.End()), zap.Int64("of", end))
	}
	w.findAborted = w.stable.AbortFinder()
	for rest := w.segments; len(rest) > 0 && rest[0].base < w.pass.End(); {
		group := w.nextGroup(rest)
		rest = rest[len(group):]
		g, err := w.rewrite(ctx, group)
		if err != nil {
			return err
		}
		bytesBefore += sizeOf(group)
		bytesAfter += g.size
	}
	w.shrinkAbortIndex() // forgets the aborted transactions that have no records left
	b := c.meta.batch()
	p.storeCompactedBelow(b, w.pass.End())
	if err := b.commit(buffered); err != nil { // buffered: without waiting for a sync
		return err
	}
	p.compactedBelow = w.pass.End()
	p.logger().Debug("compacted", zap.Int64("to", w.pass.End()), zap.Int("keys", w.pass.Keys()), zap.Int64("bytes_before", bytesBefore),
		zap.Int64("bytes_after", bytesAfter), zap.Duration("took", time.Since(began)))
	return nil
}

// prepare syncs the segments and checkpoints the partition, including its
// producer state. After a crash, recovery then does not need the batches that
// compaction removes.
func (c *rewriter) prepare() error {
	p := c.p
	for _, g := range c.segments {
		p.mu.Lock()
		synced := g.next <= p.syncedBelow
		p.mu.Unlock()
		if synced {
			continue
		}
		if err := p.syncFiles(g); err != nil {
			return err
		}
		p.mu.Lock()
		p.syncedBelow = max(p.syncedBelow, g.next)
		p.mu.Unlock()
	}
	if err := c.syncMarkers(); err != nil {
		return err
	}
	c.checkpoints.saving.Lock()
	defer c.checkpoints.saving.Unlock()
	p.w.Lock()
	defer p.w.Unlock()
	if p.closed {
		return errSegmentDeleted
	}
	if err := p.loadProducers(); err != nil {
		return err
	}
	c.producers = p.producers.lastBatches(c.now, c.producerExpiration)
	b := c.meta.batch()
	if !p.addCheckpointLocked(b, false) { // false: not all of the log is synced
		return errSegmentDeleted
	}
	return b.commit(buffered)
}

// nextGroup returns the leading segments of rest that are merged into one: as many
// as fit in segment.bytes, and at least one.
func (c *rewriter) nextGroup(rest []*segment) []*segment {
	size := rest[0].size
	for i, g := range rest[1:] {
		if size += g.size; size > c.cfg.SegmentBytes || g.base >= c.pass.End() {
			return rest[:i+1]
		}
	}
	return rest
}

// eachBatch calls fn for the batches of a segment in order, after checking their
// CRCs.
func (c *rewriter) eachBatch(ctx context.Context, g *segment, fn func(b record.Batch, last bool) error) error {
	h, err := c.files.acquire(&g.slot, g.name, false) // false: open it read-only
	if err != nil {
		return err
	}
	defer h.release()
	in := &batchReader{in: h, length: g.size, buf: readBuffers.Get().(*[]byte)}
	defer in.release()
	for pos := int64(0); pos < g.size; {
		b, err := in.batch(pos)
		if err != nil {
			return fmt.Errorf("%s at byte %d: %w", g.name, pos, err)
		}
		n := int64(len(b.Bytes))
		if err := c.throttle.Spend(ctx, n); err != nil {
			return err
		}
		if err := fn(b, pos+n == g.size); err != nil {
			return fmt.Errorf("%s at byte %d: %w", g.name, pos, err)
		}
		pos += n
	}
	return nil
}

// rewrite replaces a group with one segment that holds its retained records. It
// returns that segment, or the original one if nothing changed.
func (c *rewriter) rewrite(ctx context.Context, group []*segment) (*segment, error) {
	if err := c.checkSpace(group); err != nil {
		return nil, err
	}
	// Merging several segments counts as a change, even if no record is removed.
	c.out, c.changed = c.replacer.newReplacement(c.p, group), len(group) > 1
	err := c.replacer.rewrite(c.p, group, c.out, func(to io.Writer) error { return c.write(ctx, group, to) })
	if errors.Is(err, errUnchanged) {
		return group[0], nil
	}
	return c.out, err
}

// checkSpace returns an error if the disk has no space for a copy of the group.
func (c *rewriter) checkSpace(group []*segment) error {
	size := uint64(sizeOf(group))
	usage, err := c.fs.GetDiskUsage(c.dir.path)
	if err == nil && usage.AvailBytes < size+metadataReserve {
		return fmt.Errorf("not enough disk space to copy %d bytes of segments", size)
	}
	return nil
}

var errUnchanged = errors.New("compaction has removed nothing from the segment")

// write copies the retained records of a group.
func (c *rewriter) write(ctx context.Context, group []*segment, to io.Writer) error {
	c.to = to
	for i, g := range group {
		err := c.eachBatch(ctx, g, func(b record.Batch, last bool) error {
			return c.copy(ctx, b, last && i == len(group)-1)
		})
		if err != nil {
			return err
		}
	}
	if !c.changed {
		return errUnchanged
	}
	return nil
}

// copy writes the retained records of a batch. The last batch of a segment is
// kept even if it becomes empty, so that readers can advance past it. So is the
// last batch of each producer, as in Kafka.
func (c *rewriter) copy(ctx context.Context, b record.Batch, endsSegment bool) error {
	// A commit or abort marker is obsolete once no record of its transaction is left.
	if obsolete := c.markers.Observe(&b); obsolete && b.BaseOffset < c.pass.End() {
		return c.expireMarker(ctx, b, endsSegment)
	}
	if b.Control() {
		return c.put(ctx, b.Bytes)
	}
	outcome := c.outcome(b)
	// The delete horizon is the time after which the batch's tombstones may be removed (KIP-534).
	horizon, hasHorizon := b.DeleteHorizon()
	// Ignore the horizon of a dirty batch: its producer has set it, not an earlier pass.
	hasHorizon = hasHorizon && b.BaseOffset < c.firstDirty
	keepsTombstones := false
	kept, err := c.retainer.Select(ctx, b, int(min(c.memory, math.MaxInt32)), func(r *record.Record) bool {
		if b.BaseOffset+int64(r.OffsetDelta) < c.start {
			return false // below the log start offset
		}
		verdict := c.pass.Judge(toCompactionRecord(b, r, outcome))
		if verdict == compaction.Tombstone && (!hasHorizon || c.now < horizon) {
			keepsTombstones = true
			return true
		}
		return verdict == compaction.Keep
	})
	if err != nil {
		return err
	}
	// Drop a batch that has become empty, unless it is the last of its segment or producer.
	if producersLast, ok := c.producers[b.ProducerID]; kept == 0 && !endsSegment && (!ok || producersLast != b.BaseOffset) {
		c.changed = true
		return nil
	}
	horizon = -1 // set no new horizon
	if keepsTombstones && !hasHorizon {
		horizon = compaction.DeleteHorizon(&c.cfg, c.now)
	}
	if kept == int(b.Count) && horizon < 0 {
		return c.put(ctx, b.Bytes)
	}
	c.changed = true
	if c.buf, err = c.retainer.Append(ctx, c.buf[:0], b, horizon); err != nil {
		return err
	}
	return c.put(ctx, c.buf)
}

// put appends a batch to the new segment.
func (c *rewriter) put(ctx context.Context, batch []byte) error {
	h, _, err := record.Parse(batch)
	if err != nil {
		return err
	}
	c.out.addBatch(&h)
	if _, err := c.to.Write(batch); err != nil {
		return err
	}
	return c.throttle.Spend(ctx, int64(len(batch)))
}
