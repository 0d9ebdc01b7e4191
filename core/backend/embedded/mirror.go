package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/mirror"
)

// Imports and copied commits check a topic's source and write while they hold
// topicTable.committing shared. A promotion holds it exclusively, so nothing that has passed the
// check is written after it.

var (
	_ backend.Mirrors = (*Store)(nil)
	_ mirror.Store    = (*Store)(nil)
)

// mirrorSource returns the topic's source, or "" if it is not a mirror.
func (t *topic) mirrorSource() string { return t.info.Load().Config.MirrorSource }

// checkSource returns an error unless the topic is a mirror of source. An empty source stands for
// an ordinary write, which a mirror refuses.
func (t *topic) checkSource(source string) error {
	switch {
	case source == t.mirrorSource():
		return nil
	case source == "":
		return backend.ErrMirror
	}
	return backend.ErrNotMirror
}

// WhileMirror implements mirror.Store.
func (s *Store) WhileMirror(ctx context.Context, id uuid.UUID, source string, change func() error) error {
	s.altering.RLock()
	defer s.altering.RUnlock()
	if t, err := s.TopicByID(ctx, id); err != nil || t.Config.MirrorSource != source {
		return cmp.Or(err, backend.ErrNotMirror)
	}
	return change()
}

// RaiseEpoch implements mirror.Store. The whole log stays in epoch 0.
func (s *Store) RaiseEpoch(id uuid.UUID, source string, sourceEpoch int32) error {
	return s.do(func() error {
		a := s.admin
		return a.changeTopic(id, func(t *topic) error {
			if err := t.checkSource(source); err != nil || t.epoch.Load() > sourceEpoch {
				return err
			}
			epoch, err := a.identity.epochAfter(a.meta, sourceEpoch, a.clock)
			if err == nil {
				t.epoch.Store(epoch)
			}
			return err
		})
	})
}

// Import implements backend.Mirrors.
func (s *Store) Import(ctx context.Context, imports []backend.Import) []backend.Imported {
	out := make([]backend.Imported, len(imports))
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
		var wait *pendingSync
		out[i], wait = p.importBatches(&imports[i])
		return backend.Appended{Err: out[i].Err}, wait
	})
	for i, in := range imports {
		result := &out[i]
		result.Err = written[i].Err
		// The start also moves if the batches did not fit on the disk, because only that makes room.
		before := min(in.LogStart, result.Bounds.End)
		if errors.Is(result.Err, backend.ErrOffsetOutOfRange) || before <= result.Bounds.Start {
			continue
		}
		// This follows the sync, because the log start offset cannot pass what consumers see.
		start, err := call(s, func() (int64, error) { return s.retention.deleteRecords(in.Partition, before, in.Source) })
		switch {
		case result.Err != nil:
		case err == nil:
			result.Bounds.Start = start
		case errors.Is(err, backend.ErrOffsetOutOfRange): // the store was reopened, and has lost the batches
			result.Err = backend.ErrOutcomeUnknown
		case !errors.Is(err, backend.ErrNotMirror): // else it was promoted after the batches were stored
			result.Err = err
		}
	}
	return out
}

// importBatches writes the batches of an import. It returns the sync to wait for, if any: also the
// log end offset in a refusal must be durable, because the caller continues from it.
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
	for i := 0; mismatch == nil && i < len(in.Batches); i++ {
		b := &in.Batches[i]
		b.SetLeaderEpoch(0)
		err := p.disk.room()
		if err == nil {
			err = p.dir.space.take(int64(len(b.Bytes)))
		}
		if err == nil {
			err = p.store(b, now)
		}
		if err != nil {
			return backend.Imported{Err: err, Bounds: backend.Bounds{Start: p.start, End: in.ExpectedEnd}}, nil
		}
	}
	return backend.Imported{Err: mismatch, Bounds: backend.Bounds{Start: p.start, End: p.next}}, p.needsSync(p.last())
}

// promote stores a mirror's entry without its source, and starts a leader epoch at the end of each
// log; a.mu is held. The records are synced first, because they cannot be imported again.
func (a *topicAdmin) promote(t *topic, v topicValue) error {
	// The first sync does most of the work, and holds up no commits.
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
	a.topics.republish(t, v)
	return nil
}

// syncAll brings the records of all partitions to the disk.
func (t *topic) syncAll() error {
	var work errgroup.Group
	work.SetLimit(concurrentFlushes)
	for _, p := range *t.partitions.Load() {
		work.Go(func() error {
			p.w.Lock()
			defer p.w.Unlock()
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
