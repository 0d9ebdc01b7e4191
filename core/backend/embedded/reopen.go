package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// After a write error, the metadata store rejects all changes, and the store serves only reads.
// After a failed sync, a partition is offline. This file detects when the disk works again, and then
// reopens the store without a restart of the gateway.

const (
	// reopenInterval is how often a failed store tests the disk. After each
	// reopening that fails, the interval doubles, up to reopenIntervalMax.
	reopenInterval    = time.Second
	reopenIntervalMax = 30 * time.Second
	// maxRereads is how often in a row the store reopens only for partitions that it could not read.
	// The disk may have failed just then, but a damaged one must not interrupt the others for ever.
	maxRereads = 3
)

var (
	errRemoved     = errors.New("was removed while the gateway was running")
	errMetaDamaged = fmt.Errorf("%w: metadata store: a table is damaged", backend.ErrStorage)
)

// Healthy returns an error while the store is closed, its volume hangs or has failed, or it must
// reopen after a failed write or sync. Neither a full disk nor an unreadable partition alone is an
// error: clients must be able to read the others and to free space.
func (s *Store) Healthy(context.Context) error { return cmp.Or(s.dir.volume.health(), s.failure()) }

// failure returns why the store is not open, or must be reopened.
func (s *Store) failure() error {
	if !s.lifecycle.TryRLock() { // it is being closed or reopened
		return backend.ErrUnavailable
	}
	defer s.lifecycle.RUnlock()
	switch {
	case s.up && s.meta.damaged.Load():
		return errMetaDamaged
	case s.up:
		return cmp.Or(s.meta.failure(), loadError(&s.dir.volume.syncErr))
	case s.reopenErr != nil:
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, s.reopenErr)
	}
	return backend.ErrUnavailable
}

// supervise tests the volume, and reopens the store whenever it has failed and the disk works again.
// It does not try if the data directory was removed or the metadata is damaged.
func (s *Store) supervise(ctx context.Context) {
	retries := backoff.Policy{First: reopenInterval, Max: reopenIntervalMax}
	for failures, rereads := 0, 0; backoff.Sleep(ctx, retries.Delay(failures+1)) == nil; {
		if !s.opts.Volatile {
			s.dir.volume.heartbeat()
		}
		err := s.failure()
		if err == nil && (!s.worthRereading.Load() || rereads == maxRereads) {
			failures = 0
			continue
		}
		// probe writes a test file to find out whether the disk works.
		if errors.Is(err, errRemoved) || errors.Is(err, errMetaDamaged) || s.dir.volume.watch(s.dir.probe) != nil {
			continue
		}
		if rereads++; err != nil {
			rereads = 0
		}
		if failures++; s.reopen(ctx) == nil && !s.worthRereading.Load() {
			failures = 0
		}
	}
}

// reopen discards the state in memory and recovers it from the files, as a start
// after a crash does. Other calls to the store block meanwhile, and the data directory stays
// locked.
func (s *Store) reopen(ctx context.Context) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	if s.up {
		s.up = false
		s.maintainer.stop()
		s.trimmer.shared.Close()
		_ = errors.Join(s.files.closeAll(), s.meta.close()) // the failure has been logged
		if errors.Is(s.meta.failure(), errFsync) {
			s.dir.volume.distrustCache()
		}
	}
	for _, t := range s.topics.all() {
		for _, p := range *t.partitions.Load() {
			p.watchers.Wake() // nothing is appended to these partitions any more
		}
	}
	s.meta = nil
	s.dir.volume.syncErr.Store(nil)
	if s.reopenErr = s.recoverState(ctx); s.reopenErr == nil && s.cfg.Sync {
		// Recovery has read commits whose sync may have failed, and must not show them unless it could
		// store them. A full disk is the exception, as at a start: it must stay readable.
		if err := s.meta.failure(); errors.Is(err, errFsync) || !vfs.IsNoSpaceError(err) {
			s.reopenErr = err
		}
	}
	if s.reopenErr != nil {
		s.closeFiles()
		s.log.Error("cannot reopen the store; will retry", errorField(s.reopenErr))
		return s.reopenErr
	}
	s.maintainer.start()
	s.up = true
	err := cmp.Or(s.meta.failure(), loadError(&s.dir.volume.syncErr))
	if err == nil {
		s.log.Info("store reopened after a disk error: writes are accepted")
	}
	return err
}

// writeFile creates a file and syncs it.
func writeFile(fs vfs.FS, name string, data []byte) error {
	f, err := fs.Create(name, vfs.WriteCategoryUnspecified)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}
