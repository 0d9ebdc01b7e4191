package embedded

import (
	"cmp"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// This file is a partition's write path. It checks a batch against the producer's state, assigns
// its offsets and writes it to the last segment file. "w is held" means that the caller holds the
// partition's write lock, partition.w. The lock partition.mu guards the state that readers use.
// p.syncWrites is Config.Sync, with which every append is synced to disk before it is acknowledged.

// refused returns the result for a batch whose append failed.
func refused(err error) backend.Appended {
	return backend.Appended{Err: err, BaseOffset: -1, LogStart: -1, AppendTime: -1}
}

// append writes a producer's batch. It also returns the sync that must complete before the batch is
// acknowledged, if any. A transactional batch is accepted only with a valid guard, a token which
// shows that the batch belongs to its producer's ongoing transaction (KIP-890).
// earlierInFlight is true if an earlier batch of the same producer was still in flight.
func (p *partition) append(b *record.Batch, guard backend.Guard, earlierInFlight bool) (backend.Appended, *pendingSync) {
	p.w.Lock()
	defer p.w.Unlock()
	if err := p.checkUsable(); err != nil {
		return refused(err), nil
	}
	now := p.clock.ms()
	offset, duplicate, err := p.admit(b, guard, earlierInFlight, now)
	if duplicate {
		// The original batch may not have been synced yet.
		return backend.Appended{BaseOffset: offset, LogStart: p.start, AppendTime: -1, Duplicate: true}, p.needsSync(p.last())
	}
	if err == nil {
		// Check that the batch fits on the disk.
		err = p.dir.space.takeFor(p.topic.name, int64(len(b.Bytes)))
	}
	if err != nil {
		return refused(err), nil
	}
	return p.appendBatch(b, now)
}

// admit applies the rules for idempotent and transactional producers. For a duplicate,
// it returns the offset of the original; w is held.
func (p *partition) admit(b *record.Batch, guard backend.Guard, earlierInFlight bool, now int64) (offset int64, duplicate bool, err error) {
	// index tracks the partition's transactions. Its Admit checks a batch against them.
	index := p.txnIndex()
	if b.ProducerID < 0 {
		return 0, false, index.Admit(b, guard, false) // false: the sequence number has not been checked
	}
	if err := cmp.Or(p.loadProducers(), index.CheckEpoch(b.ProducerID, b.ProducerEpoch)); err != nil {
		return 0, false, err
	}
	expiration := p.producerExpiration
	// Check the sequence number. A gap of guard.Skipped numbers before it is allowed: they belong
	// to batches that were rejected in earlier transactions.
	if offset, duplicate, err = p.producers.CheckSkipping(b, guard.Skipped, now, expiration); duplicate || err != nil {
		return offset, duplicate, err
	}
	known := p.producers.Knows(b.ProducerID, now, expiration)
	// If an earlier batch was in flight but the producer is still unknown, that batch must have been
	// rejected. Reject this one too, so that it is not stored ahead of the earlier one's retry.
	if earlierInFlight && !known {
		return 0, false, backend.ErrOutOfOrderSequence
	}
	return 0, false, index.Admit(b, guard, known)
}

// appendBatch writes a batch or transaction marker that has been admitted; w is held.
func (p *partition) appendBatch(b *record.Batch, now int64) (backend.Appended, *pendingSync) {
	// Before the first transactional batch, raise the store's format version, so that releases
	// without transactions refuse to open it.
	if b.Transactional() && !p.txns.everUsed() {
		if err := p.meta.raiseLayout(layoutTransactions); err != nil {
			return refused(err), nil
		}
	}
	out := backend.Appended{LogStart: p.start, AppendTime: -1, BaseOffset: p.next}
	if p.topic.info.Load().Config.LogAppendTime {
		b.SetLogAppendTime(now)
		out.AppendTime = now
	}
	b.SetBaseOffset(p.next)
	b.SetLeaderEpoch(p.topic.epoch.Load())
	if err := p.store(b, now, int64(len(b.Bytes))); err != nil {
		return refused(err), nil
	}
	return out, p.needsSync(p.last())
}

// store writes a batch at the log end offset, p.next, and updates the in-memory state; w is held.
// appendSize is the size of all batches that will wait for the same sync.
func (p *partition) store(b *record.Batch, now, appendSize int64) error {
	cfg, size := &p.topic.info.Load().Config, int64(len(b.Bytes))
	seg, err := p.segmentForAppend(b, now, p.dir.space.segmentBytes(p.topic.name, cfg.SegmentBytes), compaction.SegmentMs(cfg))
	if err == nil {
		err = p.write(seg, b.Bytes)
	}
	if err != nil {
		return p.disk.writeError(err)
	}
	if b.ProducerID >= 0 && !b.Control() {
		p.producers.Add(b, now, p.producerExpiration)
	}
	p.mu.Lock()
	if seg.size == 0 {
		seg.created, seg.firstTime, seg.firstKnown = now, b.MaxTimestamp, true
	}
	seg.add(p.next, size, p.next+int64(b.LastOffsetDelta)+1, b.MaxTimestamp)
	p.next = seg.next
	if b.Transactional() {
		p.ensureTransactions().apply(b, now)
	}
	// With Config.Sync, readers see the batch only after its sync; see sync.go.
	if !p.syncWrites {
		seg.makeVisible(seg.size, seg.maxTime)
		p.highWatermark = seg.next
		p.watchers.Wake()
	}
	p.mu.Unlock()
	p.lastCommit = p.share(seg, b.Bytes, appendSize)
	p.checkpoints.markDirty(p, size) // schedules a snapshot of the partition's state
	return nil
}

// write appends bytes to a segment's file; w is held.
func (p *partition) write(seg *segment, b []byte) error {
	h, err := p.files.acquire(&seg.slot, seg.name, true) // true: open it for writing
	if err != nil {
		return err
	}
	defer h.release()
	h.appending(seg.size)
	if _, err := h.WriteAt(b, seg.size); err != nil {
		// The write may have been partial. Start a new segment for the next batch,
		// so that leftover bytes are never read as records that follow it.
		p.mustRoll = true
		return err
	}
	return nil
}

// segmentForAppend returns the segment for the next batch. It rolls a new one if the active segment is
// full, is too old, or must get no more appends, as after a failed write (p.mustRoll); w is held.
func (p *partition) segmentForAppend(b *record.Batch, now, maxBytes, maxMs int64) (*segment, error) {
	seg := p.last()
	switch {
	case seg == nil:
	case p.mustRoll:
	case seg.size > 0 && seg.size+int64(len(b.Bytes)) > maxBytes:
	case seg.size > 0 && p.segmentAge(seg, b.MaxTimestamp, now) > maxMs:
	default:
		return seg, nil
	}
	return p.roll(now)
}

// segmentAge returns a segment's age in ms, for segment.ms, when a batch with the given timestamp
// arrives; w is held. As in Kafka, the age counts from the timestamp of the segment's first batch,
// so that backfilled records do not share a segment with current ones. If the first batch has no
// timestamp, the age is the time since the segment's creation. If its timestamp was in the future,
// the age is the larger of the two.
func (p *partition) segmentAge(seg *segment, timestamp, now int64) int64 {
	if !seg.firstKnown {
		seg.firstTime, seg.firstKnown = -1, true
		if first, err := p.headerAt(seg, 0); err == nil { // headerAt logs its errors
			seg.firstTime = first.maxTime
		}
	}
	byClock, byRecords := now-seg.created, max(timestamp, -1)-seg.firstTime
	switch {
	case seg.firstTime < 0:
		return byClock
	case seg.firstTime > seg.created:
		return max(byClock, byRecords)
	}
	return byRecords
}

// roll begins a segment at the next offset; w is held.
func (p *partition) roll(now int64) (*segment, error) {
	old := p.last()
	if p.syncWrites && old != nil {
		// A later record must not become visible or durable before an earlier one.
		if err := p.syncTo(context.Background(), old, old.size); err != nil {
			return nil, err
		}
	} else if old != nil && p.topic.flushConfig().FlushMessages > 0 {
		// A power failure must not cut the old segment short and keep the new one. A producer's
		// retry of a batch in that gap would be acknowledged as a duplicate. A mirror, whose copying
		// resumes at the log end offset, would never refill it.
		if err := p.ensureFlusher().flush(p.next); err != nil {
			return nil, err
		}
	}
	if !p.topic.dirCreated.Load() {
		if err := p.topic.makeDir(p.fs, p.syncWrites); err != nil {
			return nil, err
		}
	}
	seg := &segment{
		base: p.next, next: p.next, created: now, maxTime: -1, visibleMaxTime: -1,
		name: p.fs.PathJoin(p.topic.dir, segmentFile(p.index, p.next, 0)),
	}
	// If a step below fails, the new file may remain. The old segment must then get no more
	// records, because their offsets would overlap the new file's. mustRoll ensures that.
	p.mustRoll = old != nil
	file, err := p.fs.Create(seg.name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	if p.syncWrites {
		if err := syncDir(p.fs, p.topic.dir); err != nil {
			file.Close()
			return nil, err
		}
	}
	// Hand the open file to the cache of open segment files.
	p.files.adopt(&seg.slot, file)
	p.mu.Lock()
	defer p.mu.Unlock()
	if old != nil {
		seg.logPosition = old.logPosition + old.size
		old.sealed = true // it gets no more appends
		if p.syncWrites {
			p.syncedBelow = seg.base // all earlier records are on disk
		}
		// An empty old segment is one whose first write failed. It has the same base offset as the
		// new segment, which replaces it.
		if old.size == 0 {
			p.files.drop(&old.slot)
			p.segments = slices.Clone(p.segments[:len(p.segments)-1])
		} else if !p.syncWrites {
			p.checkpoints.queueSync(p, old)
		}
	}
	p.segments = append(p.segments, seg)
	p.mustRoll = false
	return seg, nil
}
