package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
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
	// maxRereads limits how often in a row an otherwise healthy store reopens in order to retry partitions that
	// recovery could not read. The read error may have been temporary. But each reopening interrupts all other
	// partitions, so a lasting error must not cause them for ever.
	maxRereads = 3
)

var errMetaDamaged = fmt.Errorf("%w: metadata store: a table is damaged", backend.ErrStorage)

// Healthy returns an error while the store is closed, its volume hangs or has failed, or it must
// reopen after a failed write or sync. Neither a full disk nor an unreadable partition alone is an
// error: clients must be able to read the others and to free space.
func (s *Store) Healthy(context.Context) error { return cmp.Or(s.dir.Health.Err(), s.failure()) }

// failure returns why the store is not open, or must be reopened.
func (s *Store) failure() error {
	if !s.lifecycle.TryRLock() { // it is being closed or reopened
		return backend.ErrUnavailable
	}
	defer s.lifecycle.RUnlock()
	switch {
	case s.up && s.meta.Damaged():
		return errMetaDamaged
	case s.up:
		return cmp.Or(s.meta.Failure(), s.dir.Health.SyncErr())
	case s.reopenErr != nil:
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, s.reopenErr)
	}
	return backend.ErrUnavailable
}

// supervise tests the volume, and reopens the store whenever it has failed and the disk works again.
// It does not try if the data directory was removed or replaced, or if the metadata is damaged.
//
// It also reopens a healthy store if recovery has left a partition offline after an error that may be temporary
// (worthRereading). Such a reopening is a reread. After maxRereads of them, the partition stays offline until a
// failure of the store causes a reopening, which allows as many again.
//
// The pause doubles with each reopening of either kind, until there is nothing left to retry.
func (s *Store) supervise(ctx context.Context) {
	retries := backoff.Policy{First: reopenInterval, Max: reopenIntervalMax}
	reopenings := 0 // since there was last nothing to retry; they set the pause
	rereads := 0    // since the last reopening after a failure
	for backoff.Sleep(ctx, retries.Delay(reopenings+1)) == nil {
		if !s.opts.Volatile {
			s.dir.Health.Heartbeat()
		}
		err := s.failure()
		rereadDue := s.worthRereading.Load() && rereads < maxRereads
		if err == nil && !rereadDue {
			reopenings = 0
			continue
		}
		// Probe writes a test file to find out whether the disk works.
		if volume.IsLost(err) || errors.Is(err, errMetaDamaged) || s.dir.Health.Watch(s.dir.Probe) != nil {
			continue
		}
		if err == nil { // the store is healthy, so this is a reread
			rereads++
		} else {
			rereads = 0
		}
		reopenings++
		if s.reopen(ctx) == nil && !s.worthRereading.Load() {
			reopenings = 0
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
		s.shared.Close()
		_ = errors.Join(s.files.CloseAll(), s.meta.Close()) // the failure has been logged
		// After a failed fsync, the page cache may show bytes that the disk lacks, so recovery must not rely on it.
		if errors.Is(s.meta.Failure(), volume.ErrFsync) {
			s.dir.Health.DistrustCache()
		}
	}
	for _, t := range s.topics.All() {
		for _, p := range t.Logs() {
			p.Watchers.Wake() // nothing is appended to these partitions any more
		}
	}
	s.meta = nil
	s.dir.Health.ResetSyncErr()
	s.reopenErr = s.recoverState(ctx)
	if s.reopenErr == nil && s.cfg.Sync {
		// Recovery has read metadata commits whose sync may have failed. If it could not store them again, clients
		// must not see them, so the store stays closed. As at a start, a full disk is the exception, because a full
		// store must stay readable.
		failure := s.meta.Failure()
		onlyFull := volume.IsNoSpace(failure) && !errors.Is(failure, volume.ErrFsync)
		if failure != nil && !onlyFull {
			s.reopenErr = failure
		}
	}
	if s.reopenErr != nil {
		s.closeFiles()
		s.log.Error("cannot reopen the store; will retry", storeerr.Field(s.reopenErr))
		return s.reopenErr
	}
	s.maintainer.start()
	s.up = true
	err := cmp.Or(s.meta.Failure(), s.dir.Health.SyncErr())
	if err == nil {
		s.log.Info("store reopened after a disk error: writes are accepted")
	}
	return err
}
