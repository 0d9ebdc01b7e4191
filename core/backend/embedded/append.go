package embedded

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/record"
)

// Append implements backend.Logs.
func (s *Store) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	return s.appendAll(ctx, len(batches), func(i int) (backend.Appended, *pendingSync) {
		a := &batches[i]
		p, err := s.partition(a.Partition)
		if err == nil {
			err = ctx.Err()
		}
		if err == nil {
			err = s.keeper.room()
		}
		var batch *record.Batch
		if err == nil {
			batch, err = s.inTopicCodec(ctx, p.topic, &a.Batch)
		}
		if err != nil {
			return refused(err), nil
		}
		return p.append(batch, a.Guard, a.Follows)
	})
}

// Concurrency implements backend.Concurrent. Appends overlap while they wait for the disk.
func (s *Store) Concurrency(self backend.Logs) backend.Concurrency {
	own, _ := self.(*Store)
	return backend.Concurrency{Appends: own == s}
}

// appendAll calls write for each of n batches. All are written first, then all wait
// for the disk together, if at all.
func (s *Store) appendAll(ctx context.Context, n int, write func(i int) (backend.Appended, *pendingSync)) []backend.Appended {
	out := make([]backend.Appended, n)
	if err := s.enter(); err != nil {
		for i := range out {
			out[i] = refused(err)
		}
		return out
	}
	defer s.life.RUnlock()
	var syncs []*pendingSync
	for i := range out {
		var wait *pendingSync
		if out[i], wait = write(i); wait != nil {
			wait.result = &out[i]
			syncs = append(syncs, wait)
		}
	}
	if len(syncs) > 0 {
		backend.Queued(ctx)
	}
	s.awaitSyncs(ctx, syncs)
	return out
}

func refused(err error) backend.Appended {
	return backend.Appended{Err: err, BaseOffset: -1, LogStart: -1, AppendTime: -1}
}

// append writes a producer's batch. It returns the sync to wait for, if any.
func (p *partition) append(b *record.Batch, guard backend.Guard, follows bool) (backend.Appended, *pendingSync) {
	p.w.Lock()
	defer p.w.Unlock()
	if err := p.checkUsable(); err != nil {
		return refused(err), nil
	}
	now := p.store.ms()
	offset, duplicate, err := p.admit(b, guard, follows, now)
	if duplicate {
		// The first try may not have reached the disk yet.
		return backend.Appended{BaseOffset: offset, LogStart: p.start, AppendTime: -1, Duplicate: true}, p.needsSync(p.last())
	}
	if err == nil {
		err = p.store.space.take(int64(len(b.Bytes)))
	}
	if err != nil {
		return refused(err), nil
	}
	return p.appendBatch(b, now)
}

// admit applies the rules for idempotent and transactional producers. For a duplicate,
// it returns the offset of the original; w is held.
func (p *partition) admit(b *record.Batch, guard backend.Guard, follows bool, now int64) (offset int64, duplicate bool, err error) {
	index := p.txnIndex()
	if b.ProducerID < 0 {
		return 0, false, index.Admit(b, guard, false)
	}
	if err := cmp.Or(p.loadProducers(), index.CheckEpoch(b.ProducerID, b.ProducerEpoch)); err != nil {
		return 0, false, err
	}
	expiration := p.store.opts.ProducerExpiration.Milliseconds()
	if offset, duplicate, err = p.producers.CheckSkipping(b, guard.Skipped, now, expiration); duplicate || err != nil {
		return offset, duplicate, err
	}
	known := p.producers.Knows(b.ProducerID, now, expiration)
	if follows && !known {
		return 0, false, backend.ErrOutOfOrderSequence
	}
	return 0, false, index.Admit(b, guard, known)
}

// appendBatch writes a batch or marker that has been admitted; w is held.
func (p *partition) appendBatch(b *record.Batch, now int64) (backend.Appended, *pendingSync) {
	s := p.store
	if b.Transactional() && !p.txns.logged() {
		if err := s.meta.raiseLayout(layoutTransactions); err != nil {
			return refused(err), nil
		}
	}
	out := backend.Appended{LogStart: p.start, AppendTime: -1, BaseOffset: p.next}
	cfg := &p.topic.info.Load().Config
	if cfg.LogAppendTime {
		b.SetLogAppendTime(now)
		out.AppendTime = now
	}
	b.SetBaseOffset(p.next)
	b.SetLeaderEpoch(p.topic.epoch)
	size := int64(len(b.Bytes))
	g, err := p.writable(b, now, cfg.SegmentBytes, compaction.SegmentMs(cfg))
	if err == nil {
		err = p.write(g, b.Bytes)
	}
	if err != nil {
		return refused(s.diskError(err)), nil
	}
	if b.ProducerID >= 0 && !b.Control() {
		p.producers.Add(b, now, s.opts.ProducerExpiration.Milliseconds())
	}
	p.mu.Lock()
	if g.size == 0 {
		g.created, g.firstTime, g.firstKnown = now, b.MaxTimestamp, true
	}
	g.add(p.next, size, p.next+int64(b.LastOffsetDelta)+1, b.MaxTimestamp)
	p.next = g.next
	if b.Transactional() {
		p.ensureTransactions().apply(b, now)
	}
	if !s.cfg.Sync {
		g.show(g.size, g.maxTime)
		p.end = g.next
		p.watchers.Wake()
	}
	p.mu.Unlock()
	s.keeper.note(p, size)
	return out, p.needsSync(g)
}

// write puts bytes at the end of a segment; w is held.
func (p *partition) write(g *segment, b []byte) error {
	h, err := p.store.files.acquire(&g.slot, g.name, true)
	if err != nil {
		return err
	}
	defer h.release()
	if _, err := h.WriteAt(b, g.size); err != nil {
		// Some of it may be there. It must not be taken for records that follow
		// what is written next, so that goes into another file.
		p.torn = true
		return err
	}
	return nil
}

// writable returns the segment that takes the next batch, after beginning a new
// one if the present is full, old or torn; w is held.
func (p *partition) writable(b *record.Batch, now, maxBytes, maxMs int64) (*segment, error) {
	g := p.last()
	switch {
	case g == nil:
	case p.torn:
	case g.size > 0 && g.size+int64(len(b.Bytes)) > maxBytes:
	case g.size > 0 && p.age(g, b.MaxTimestamp, now) > maxMs:
	default:
		return g, nil
	}
	return p.roll(now)
}

// age returns how old a segment is for segment.ms when a batch with a timestamp
// arrives. As in Kafka, it counts from the timestamp of the segment's first batch,
// so that backfilled records do not share a segment with current ones. The clock
// counts if that timestamp is missing or was in the future; w is held.
func (p *partition) age(g *segment, timestamp, now int64) int64 {
	if !g.firstKnown {
		g.firstTime, g.firstKnown = -1, true
		if first, err := p.headerAt(g, 0); err == nil { // else it has been logged
			g.firstTime = first.maxTime
		}
	}
	byClock, byRecords := now-g.created, max(timestamp, -1)-g.firstTime
	switch {
	case g.firstTime < 0:
		return byClock
	case g.firstTime > g.created:
		return max(byClock, byRecords)
	}
	return byRecords
}

// roll begins a segment at the next offset; w is held.
func (p *partition) roll(now int64) (*segment, error) {
	s, old := p.store, p.last()
	if s.cfg.Sync && old != nil {
		// A later record must not be seen, or survive, before an earlier one.
		if err := p.syncTo(context.Background(), old, old.size); err != nil {
			return nil, err
		}
	}
	if !p.topic.made.Load() {
		if err := s.makeTopicDir(p.topic); err != nil {
			return nil, err
		}
	}
	g := &segment{
		base: p.next, next: p.next, created: now, maxTime: -1, shownTime: -1,
		name: s.fs.PathJoin(p.topic.dir, segmentFile(p.index, p.next, 0)),
	}
	// A failure can leave the new file behind, so the old one must not grow past it.
	p.torn = old != nil
	file, err := s.fs.Create(g.name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	if s.cfg.Sync {
		if err := syncDir(s.fs, p.topic.dir); err != nil {
			file.Close()
			return nil, err
		}
	}
	s.files.adopt(&g.slot, file)
	p.mu.Lock()
	defer p.mu.Unlock()
	if old != nil {
		g.start = old.start + old.size
		old.sealed = true
		if s.cfg.Sync {
			p.durable = g.base
		}
		if old.size == 0 { // torn at its first batch, and replaced just now
			s.files.drop(&old.slot)
			p.segments = slices.Clone(p.segments[:len(p.segments)-1])
		} else if !s.cfg.Sync {
			s.keeper.sealed(p, old)
		}
	}
	p.segments = append(p.segments, g)
	p.torn = false
	return g, nil
}

func (s *Store) makeTopicDir(t *topic) error {
	if err := s.fs.MkdirAll(t.dir, dirMode); err != nil {
		return err
	}
	if s.cfg.Sync {
		if err := syncDir(s.fs, s.fs.PathDir(t.dir)); err != nil {
			return err
		}
	}
	t.made.Store(true)
	return nil
}

// diskError makes an error of the file system one of the contract's.
func (s *Store) diskError(err error) error {
	s.keeper.trouble(err)
	return fmt.Errorf("%w: %w", backend.ErrStorage, err)
}
