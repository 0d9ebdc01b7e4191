package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/common/mirror"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// This file implements mirrors. A mirror is a read-only topic that holds a copy of a topic in
// another Kafka cluster, its source, with the same offsets. The migration tool fills it through
// Import, and producers cannot write to it. Removing the topic config that names the source
// promotes the mirror to an ordinary topic.
//
// Nothing from the source may be written after a promotion. Imports, and commits of consumer
// offsets that are copied from the source, therefore hold the read lock of topicTable.committing
// while they check the source and write. A promotion takes the write lock. Other changes that are
// copied from the source go through WhileMirror, which holds off a promotion with a different lock,
// Store.altering.

var (
	_ backend.Mirrors = (*Store)(nil)
	_ mirror.Store    = (*Store)(nil)
)

// mirrorSource returns the topic's source, or "" if it is not a mirror.
func (t *topic) mirrorSource() string { return t.info.Load().Config.MirrorSource }

// checkSource returns an error unless a write that was copied from source may go to this topic,
// which must then be a mirror of that source. Ordinary writes pass an empty source, and are allowed
// only if the topic is not a mirror.
func (t *topic) checkSource(source string) error {
	switch {
	case source == t.mirrorSource():
		return nil
	case source == "":
		return backend.ErrMirror
	}
	return backend.ErrNotMirror
}

// WhileMirror implements mirror.Store. It calls change if the topic is a mirror of source, and
// delays a promotion until change has returned.
func (s *Store) WhileMirror(ctx context.Context, id uuid.UUID, source string, change func() error) error {
	s.altering.RLock()
	defer s.altering.RUnlock()
	if t, err := s.TopicByID(ctx, id); err != nil || t.Config.MirrorSource != source {
		return cmp.Or(err, backend.ErrNotMirror)
	}
	return change()
}

// RaiseEpoch implements mirror.Store. It raises the mirror's leader epoch above sourceEpoch, the
// leader epoch in the source cluster. Stored batches are not affected, because imported batches
// always get epoch 0.
func (s *Store) RaiseEpoch(_ context.Context, p backend.Partition, source string, sourceEpoch int32) error {
	// Store.do keeps the store open while the function runs.
	return s.do(func() error {
		a := s.admin
		return a.changeTopic(p.Topic, func(t *topic) error {
			if err := t.checkSource(source); err != nil || t.epoch.Load() > sourceEpoch {
				return err
			}
			// epochAfter returns an epoch above sourceEpoch, and ensures that the metadata store has it.
			epoch, err := a.identity.epochAfter(a.meta, sourceEpoch, a.clock)
			if err == nil {
				t.epoch.Store(epoch)
			}
			return err
		})
	})
}

// Import implements backend.Mirrors. It first appends the batches of all imports and waits for
// their syncs. It then advances each partition's log start offset to that of the source, which is
// how the source's retention reaches the mirror.
func (s *Store) Import(ctx context.Context, imports []backend.Import) []backend.Imported {
	out := make([]backend.Imported, len(imports))
	// appendAll calls the function for each import, and then waits for the syncs that it returned.
	// The errors in written therefore include failed syncs.
	written := s.appendAll(ctx, len(imports), func(i int) (backend.Appended, *pendingSync) {
		s.topics.committing.RLock()
		defer s.topics.committing.RUnlock()
		p, err := s.topics.partition(imports[i].Partition)
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return refused(err), nil
		}
		var pending *pendingSync
		out[i], pending = p.importBatches(&imports[i])
		return backend.Appended{Err: out[i].Err}, pending
	})
	for i, in := range imports {
		result := &out[i]
		result.Err = written[i].Err
		// Advance the log start offset even if the batches did not fit on the disk. Retention does
		// not apply to a mirror, so deleting its old records here is what frees space.
		newStart := min(in.LogStart, result.Bounds.End)
		if errors.Is(result.Err, backend.ErrOffsetOutOfRange) || newStart <= result.Bounds.Start {
			continue
		}
		// deleteRecords moves the log start offset, which cannot pass the high watermark. With
		// Config.Sync, the high watermark advances only after the sync, so this step comes last.
		// The helper named call keeps the store open while deleteRecords runs.
		start, err := call(s, func() (int64, error) { return s.retention.deleteRecords(in.Partition, newStart, in.Source) })
		switch {
		case result.Err != nil: // the error of the append takes precedence
		case err == nil:
			result.Bounds.Start = start
		// Out of range means that the store was reopened after a disk error, and lost the new batches.
		case errors.Is(err, backend.ErrOffsetOutOfRange):
			result.Err = backend.ErrOutcomeUnknown
		// ErrNotMirror is ignored: the topic was promoted after the batches were stored.
		case !errors.Is(err, backend.ErrNotMirror):
			result.Err = err
		}
	}
	return out
}

// importBatches appends the batches of one import, provided that the log end offset (p.next) equals
// in.ExpectedEnd. It also returns the sync that the caller must wait for, if any.
//
// If the offsets differ, nothing is written, but a sync may still be needed. The migration tool then
// resumes from the log end offset in the result, so the records before that offset must be on disk.
func (p *partition) importBatches(in *backend.Import) (backend.Imported, *pendingSync) {
	p.w.Lock()
	defer p.w.Unlock()
	if err := p.checkUsable(); err != nil {
		return backend.Imported{Err: err}, nil
	}
	if in.Source == "" || p.topic.checkSource(in.Source) != nil {
		return backend.Imported{Err: backend.ErrNotMirror}, nil
	}
	var mismatch error
	if in.ExpectedEnd != p.next {
		mismatch = fmt.Errorf("%w: the log end offset is %d, not %d", backend.ErrOffsetOutOfRange, p.next, in.ExpectedEnd)
	}
	now := p.clock.ms()
	size := lists.Sum(in.Batches, func(b record.Batch) int64 { return int64(len(b.Bytes)) })
	for i := 0; mismatch == nil && i < len(in.Batches); i++ {
		b := &in.Batches[i]
		b.SetLeaderEpoch(0)
		// disk.room returns an error if the disk is full, and space.take if the batch does not fit.
		err := p.disk.room()
		if err == nil {
			err = p.dir.space.take(int64(len(b.Bytes)))
		}
		if err == nil {
			err = p.store(b, now, size) // appends the batch to the log
		}
		if err != nil {
			return backend.Imported{Err: err, Bounds: backend.Bounds{Start: p.start, End: in.ExpectedEnd}}, nil
		}
	}
	return backend.Imported{Err: mismatch, Bounds: backend.Bounds{Start: p.start, End: p.next}}, p.needsSync(p.last())
}

// promote turns a mirror into an ordinary topic. It stores v, the topic's metadata without the
// source, and starts a new leader epoch at the end of each partition. The records are synced first,
// because lost ones could not be imported again after the promotion. The caller holds a.mu.
func (a *topicAdmin) promote(t *topic, v topicValue) error {
	// Sync once before taking the lock, which blocks the offset commits of all groups. The second
	// sync then covers only what was imported in between.
	if err := t.syncAll(); err != nil {
		return err
	}
	a.topics.committing.Lock()
	defer a.topics.committing.Unlock()
	if err := t.syncAll(); err != nil {
		return err
	}
	epoch, err := a.identity.epochAfter(a.meta, t.epoch.Load(), a.clock)
	if err == nil {
		err = a.storeTopic(t, v)
	}
	if err != nil {
		return err
	}
	t.beginEpoch(epoch)
	a.topics.republish(t, v) // makes the new metadata visible to requests
	return nil
}

// syncAll syncs the records of all of the topic's partitions to disk.
func (t *topic) syncAll() error {
	var work errgroup.Group
	work.SetLimit(concurrentFlushes)
	for _, p := range *t.partitions.Load() {
		work.Go(func() error {
			p.w.Lock()
			defer p.w.Unlock()
			// g is the last segment, or nil if there is none. With Config.Sync, wait for the sync that
			// covers its end. Otherwise flush all records below the log end offset, p.next.
			g := p.last()
			switch err := p.checkUsable(); {
			case err != nil || g == nil:
				return err
			case p.syncWrites:
				return p.syncTo(context.Background(), g, g.size)
			}
			return p.ensureFlusher().flush(p.next)
		})
	}
	return work.Wait()
}
