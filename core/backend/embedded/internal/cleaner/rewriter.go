package cleaner

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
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
	dir      *volume.Dir
	files    *segment.Cache
	syncer   durability.Syncer
	replacer *Replacer
	memory   int64 // Compactor.Memory
	keyLimit int   // Compactor.KeyLimit
	// keepsKeyless is the topic's KeepsKeyless when the pass began.
	keepsKeyless bool

	now       int64           // ms since the epoch
	producers map[int64]int64 // producer ID → base offset of its last batch
	// table is the pass's latest table of keys. It has each record key's latest offset, and decides which records stay.
	table *compaction.KeyTable
	// superseded are the records that earlier tables of keys have removed. judged counts the records
	// that the rewrite has read, and so is the number of the next one.
	superseded marks
	judged     int64
	// retainer copies a batch with only the selected records.
	retainer record.Retainer
	throttle *compaction.Throttle
	// findAborted looks up the aborted transaction that a batch belongs to. It is recreated for
	// each scan of the log.
	findAborted func(producerID, offset int64) (backend.AbortedTransaction, bool)
	// markers tracks which commit and abort markers no longer have any records.
	markers txnindex.Markers

	// The state of the segment that is being written.
	out *segment.Segment
	to  io.Writer // writes to its file
	buf []byte    // reused to encode batches
}

// compact runs one pass over the segments of a plan. It finds the latest offset of each record key
// (keys.go), rewrites the segments without the superseded records, and stores the offset up
// to which the log is now compacted. If it stops early, the log is still consistent, and the next
// pass starts over.
func (c *Compactor) compact(ctx context.Context, plan compactionPlan) error {
	p := plan.p
	began, end := time.Now(), plan.segments[len(plan.segments)-1].Next
	rw := &rewriter{
		compactionPlan: plan, dir: c.Dir, files: c.Files, syncer: c.Syncer, replacer: c.Replacer, memory: c.Memory,
		keyLimit: c.KeyLimit, keepsKeyless: p.Topic.KeepsKeyless(),
		now:      c.Now().UnixMilli(),
		throttle: compaction.NewThrottle(c.Rate),
	}
	var bytesBefore, bytesAfter int64
	c.Shared.Release(ctx, p, plan.segments)
	if err := rw.prepare(); err != nil {
		return err
	}
	if err := rw.findSuperseded(ctx, end); err != nil {
		return err
	}
	if rw.table.End() < end {
		p.ID().Logger(c.Dir.Log).Info("partition's record keys exceed storage.compaction.memory; compacting in several passes",
			zap.Int64("from", rw.firstDirty), zap.Int64("to", rw.table.End()), zap.Int64("of", end))
	}
	rw.findAborted = rw.stable.AbortFinder()
	for rest := rw.segments; len(rest) > 0 && rest[0].Base < rw.table.End(); {
		group := rw.nextGroup(rest)
		rest = rest[len(group):]
		seg, err := rw.rewrite(ctx, group)
		if err != nil {
			return err
		}
		bytesBefore += segment.SizeOf(group)
		bytesAfter += seg.Size
	}
	p.ForgetAborted(&rw.markers)
	if err := c.Replacer.saveCompactedBelow(p, rw.table.End()); err != nil {
		return err
	}
	p.Compaction.Below = rw.table.End()
	p.Compaction.Examined.Store(rw.table.End())
	p.ID().Logger(c.Dir.Log).Debug("compacted", zap.Int64("to", rw.table.End()), zap.Int("keys", rw.table.Keys()), zap.Int64("bytes_before", bytesBefore),
		zap.Int64("bytes_after", bytesAfter), zap.Duration("took", time.Since(began)))
	return nil
}

// prepare syncs the segments and saves a checkpoint, a snapshot of the partition's
// state that includes its producers. After a crash, recovery then does not need the
// batches that compaction removes.
func (rw *rewriter) prepare() error {
	p := rw.p
	for _, seg := range rw.segments {
		if status, _ := p.Status(); seg.Next <= status.SyncedBelow {
			continue
		}
		if err := rw.syncer.SyncFiles(p, seg); err != nil {
			return err
		}
		p.MarkSynced(0, seg.Next)
	}
	if err := rw.syncMarkers(); err != nil {
		return err
	}
	return p.CheckpointProducers(func(saved *producers.State) (err error) {
		rw.producers, err = saved.LastBatches(rw.now)
		return err
	})
}

// nextGroup returns the leading segments of rest that are merged into one: as many
// as fit in a segment and in the free space, and at least one.
func (rw *rewriter) nextGroup(rest []segment.Segment) []segment.Segment {
	most := min(rw.dir.Space.SegmentBytes(rw.p.Topic.Name, rw.cfg.SegmentBytes), freeSpace(rw.dir)-volume.MetadataReserve)
	size := rest[0].Size
	for i, seg := range rest[1:] {
		size += seg.Size
		if size > most || seg.Base >= rw.table.End() {
			return rest[:i+1]
		}
	}
	return rest
}

// eachBatch calls fn for the batches of a segment in order, after checking their
// CRCs.
func (rw *rewriter) eachBatch(ctx context.Context, seg segment.Segment, fn func(b record.Batch, last bool) error) error {
	h, err := rw.files.ForReading(seg.File)
	if err != nil {
		return err
	}
	defer h.Release()
	in := segment.NewBatchReader(h, seg.Size)
	defer in.Release()
	for pos := int64(0); pos < seg.Size; {
		b, err := in.Batch(pos)
		if err != nil {
			return fmt.Errorf("%s at byte %d: %w", seg.Name, pos, err)
		}
		n := int64(len(b.Bytes))
		if err := rw.throttle.Spend(ctx, n); err != nil {
			return err
		}
		if err := fn(b, pos+n == seg.Size); err != nil {
			return fmt.Errorf("%s at byte %d: %w", seg.Name, pos, err)
		}
		pos += n
	}
	return nil
}

// rewrite replaces a group with one segment that holds its retained records. It
// returns that segment, or the original one if nothing changed.
func (rw *rewriter) rewrite(ctx context.Context, group []segment.Segment) (*segment.Segment, error) {
	// Merging several segments counts as a change, even if no record is removed.
	first := &change{offset: -1}
	number := rw.judged
	if len(group) == 1 && !rw.hasRemains(group[0]) {
		var err error
		if first, err = rw.firstChange(ctx, group[0]); first == nil {
			return &group[0], err
		}
	}
	if err := rw.checkSpace(ctx, group, number); err != nil {
		return nil, err
	}
	rw.out = rw.replacer.NewReplacement(rw.p, group)
	return rw.out, rw.replacer.Rewrite(rw.p, group, rw.out, func(to io.Writer) error { return rw.write(ctx, group, first, to) })
}

// hasRemains reports whether a segment's file goes on after its last batch. An interrupted write leaves such
// bytes, and they can hold values that compaction is meant to erase.
func (rw *rewriter) hasRemains(seg segment.Segment) bool {
	info, err := rw.dir.FS.Stat(seg.Name)
	return err == nil && info.Size() > seg.Size
}

// change is the first batch of a segment that compaction changes: its base offset, and the result of retain for it.
// retain must see each batch only once, so write reuses this result.
type change struct {
	offset int64
	batch  []byte
}

var errChanged = errors.New("compaction changes the batch")

// firstChange calls retain for a segment's batches until one changes. It returns nil if none does.
func (rw *rewriter) firstChange(ctx context.Context, seg segment.Segment) (first *change, _ error) {
	err := rw.eachBatch(ctx, seg, func(b record.Batch, last bool) error {
		retained, err := rw.retain(ctx, b, last)
		if err != nil || bytes.Equal(retained, b.Bytes) {
			return err
		}
		first = &change{offset: b.BaseOffset, batch: retained}
		return errChanged
	})
	if first != nil {
		return first, nil
	}
	return nil, err
}

// write copies the retained records of a group. retain has already seen the batches up to the first change.
func (rw *rewriter) write(ctx context.Context, group []segment.Segment, first *change, to io.Writer) error {
	rw.to = withinReserve(rw.dir, to)
	for i, seg := range group {
		err := rw.eachBatch(ctx, seg, func(b record.Batch, last bool) error {
			switch {
			case b.BaseOffset < first.offset:
				return rw.put(ctx, b.Bytes)
			case b.BaseOffset == first.offset:
				return rw.put(ctx, first.batch)
			}
			retained, err := rw.retain(ctx, b, last && i == len(group)-1)
			if err != nil {
				return err
			}
			return rw.put(ctx, retained)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// retain returns a batch with only its retained records, or nil. The result is valid until the next call.
// It must see each batch once, in order. The last batch of a segment is
// kept even if it becomes empty, so that consumers can advance past it. So is the
// last batch of each producer, as in Kafka.
func (rw *rewriter) retain(ctx context.Context, b record.Batch, endsSegment bool) ([]byte, error) {
	// A commit or abort marker is obsolete once no record of its transaction is left.
	if obsolete := rw.markers.Observe(&b); obsolete && b.BaseOffset < rw.table.End() {
		return rw.expireMarker(ctx, b, endsSegment)
	}
	if b.Control() {
		return b.Bytes, nil
	}
	outcome := rw.outcome(b)
	// The delete horizon is the time after which the batch's tombstones may be removed (KIP-534).
	horizon, hasHorizon := b.DeleteHorizon()
	// Ignore the horizon of a dirty batch, because only its producer can have set it.
	hasHorizon = hasHorizon && b.BaseOffset < rw.firstDirty
	keepsTombstones := false
	kept, err := rw.retainer.Select(ctx, b, int(min(rw.memory, math.MaxInt32)), func(r *record.Record) bool {
		verdict := rw.judge(rw.judged, toCompactionRecord(b, r, outcome))
		rw.judged++
		if verdict == compaction.Tombstone && (!hasHorizon || rw.now < horizon) {
			keepsTombstones = true
			return true
		}
		return verdict == compaction.Keep
	})
	if err != nil {
		return nil, err
	}
	// Drop a batch that has become empty, unless it is the last of its segment or producer.
	producersLast, known := rw.producers[b.ProducerID]
	lastOfProducer := known && producersLast == b.BaseOffset
	if kept == 0 && !endsSegment && !lastOfProducer {
		return nil, nil
	}
	horizon = -1 // set no new horizon
	if keepsTombstones && !hasHorizon {
		horizon = compaction.DeleteHorizon(&rw.cfg, rw.now)
	}
	if kept == int(b.Count) && horizon < 0 {
		return b.Bytes, nil
	}
	rw.buf, err = rw.retainer.Append(ctx, rw.buf[:0], b, horizon)
	return rw.buf, err
}

// judge returns the verdict on a record. number is the record's index within the pass; see rewriter.judged.
func (rw *rewriter) judge(number int64, r compaction.Record) compaction.Verdict {
	if rw.superseded.has(number) || r.Offset < rw.start {
		return compaction.Remove
	}
	verdict := rw.table.Judge(r)
	if verdict == compaction.Keyless && rw.keepsKeyless {
		return compaction.Keep
	}
	return verdict
}

// put appends a batch to the new segment, unless it is nil.
func (rw *rewriter) put(ctx context.Context, batch []byte) error {
	if batch == nil {
		return nil
	}
	h, _, err := record.Parse(batch)
	if err != nil {
		return err
	}
	rw.out.AddBatch(&h)
	if _, err := rw.to.Write(batch); err != nil {
		return err
	}
	return rw.throttle.Spend(ctx, int64(len(batch)))
}
