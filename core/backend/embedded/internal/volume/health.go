package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
)

const (
	// heartbeatInterval is how often the store syncs a page, so that an idle one notices a failed
	// volume too.
	heartbeatInterval = 5 * time.Second
	// hangTimeout is how long a small write or sync may take before the volume counts as hung.
	hangTimeout = 30 * time.Second
	// failedSyncFile exists from a failed sync until recovery has written the affected records again.
	// It is never synced, because it describes the page cache and need not outlive it.
	failedSyncFile = "SYNC_FAILED"
)

var errHung = fmt.Errorf("%w: the volume has not completed a write for %v", backend.ErrStorage, hangTimeout)

// Health tracks whether the data directory's volume stores what it is given. It outlives a
// reopening of the store.
type Health struct {
	fs  *FS
	dir string
	log *zap.Logger

	hung         atomic.Int32          // operations that have exceeded hangTimeout and still run
	heartbeatErr atomic.Pointer[error] // why the last heartbeat failed
	syncErr      atomic.Pointer[error] // the first failed sync of a partition since the store was opened
	// suspect stands in for failedSyncFile, which a failing volume may not create.
	suspect atomic.Bool

	lastHeartbeat time.Time // used only by the supervisor
}

// Err returns why the volume does not work now, or nil. It does no I/O, because I/O on a hung
// volume cannot be canceled.
func (h *Health) Err() error {
	if h.hung.Load() > 0 {
		return errHung
	}
	return storeerr.Load(&h.heartbeatErr)
}

// Watch runs an operation that moves little data, and reports the volume as hung while it is
// overdue. Syncs of whole segments are not watched, because a slow volume may need minutes for one.
func (h *Health) Watch(operation func() error) error {
	overdue := time.AfterFunc(hangTimeout, func() {
		if h.hung.Add(1) == 1 {
			h.log.Error("the volume hangs: the store is not ready until it responds", zap.String("dir", h.dir), zap.Duration("for", hangTimeout))
		}
	})
	err := operation()
	if !overdue.Stop() && h.hung.Add(-1) == 0 {
		h.log.Info("the volume responds again", zap.String("dir", h.dir))
	}
	return err
}

// Heartbeat tests the volume if that is due, or if the last test failed.
func (h *Health) Heartbeat() {
	if h.heartbeatErr.Load() == nil && time.Since(h.lastHeartbeat) < heartbeatInterval {
		return
	}
	h.lastHeartbeat = time.Now()
	err := h.syncPage()
	if err == nil {
		h.fs.Saturation.calibrate(time.Since(h.lastHeartbeat))
	}
	// A full disk, a removed directory and a process at its limits say nothing about the volume.
	unrelated := []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, fs.ErrNotExist, fs.ErrPermission}
	if err == nil || slices.ContainsFunc(unrelated, func(cause error) bool { return errors.Is(err, cause) }) {
		if h.heartbeatErr.Swap(nil) != nil {
			h.log.Info("the volume accepts writes again", zap.String("dir", h.dir))
		}
		return
	}
	// A write only reaches the page cache, so a failing device shows up in the sync. An error before the sync
	// therefore comes from the file system itself.
	if !errors.Is(err, ErrFsync) {
		err = mountError{err}
	}
	err = fmt.Errorf("%w: the volume has failed: %w", backend.ErrStorage, storeerr.OneLine(err))
	if last := h.heartbeatErr.Swap(&err); last == nil || (*last).Error() != err.Error() {
		h.log.Error("the store is not ready until its volume works", zap.String("dir", h.dir), storeerr.Field(err))
	}
}

// syncPage overwrites a page in place. Unlike a new file, that does not wait for the file system's
// journal, which can be far behind on a busy volume.
func (h *Health) syncPage() error {
	var file vfs.File
	err := h.Watch(func() (err error) {
		if file, err = h.fs.OpenReadWrite(h.fs.PathJoin(h.dir, ProbeFile), vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
		if _, err = file.WriteAt(make([]byte, DiskBlock), 0); err != nil {
			file.Close()
		}
		return err
	})
	if err != nil {
		return err
	}
	return h.Watch(func() error { return SyncError(errors.Join(file.SyncData(), file.Close())) })
}

// mountError is an error of a file system that has shut down or become read-only, as XFS and ext4
// do when they cannot write their journal. They stay so even if the device returns.
type mountError struct{ error }

func (e mountError) Error() string {
	return "its file system needs a new mount (on Kubernetes, delete the pod): " + e.error.Error()
}

func (e mountError) Unwrap() error { return e.error }

// NeedsMount marks the error for the metric log_dir_needs_mount.
func (mountError) NeedsMount() {}

// SyncFailed records that a partition could not be synced, which makes the store reopen.
func (h *Health) SyncFailed(err error) {
	err = fmt.Errorf("%w: %w", backend.ErrStorage, storeerr.OneLine(err))
	h.syncErr.CompareAndSwap(nil, &err)
	h.DistrustCache()
}

// SyncErr returns the first error of SyncFailed since ResetSyncErr, or nil.
func (h *Health) SyncErr() error { return storeerr.Load(&h.syncErr) }

// ResetSyncErr is called when the store reopens.
func (h *Health) ResetSyncErr() { h.syncErr.Store(nil) }

// DistrustCache tells the next recovery, also that of another process, that the page cache may have
// bytes that the volume lacks.
func (h *Health) DistrustCache() {
	h.suspect.Store(true)
	if file, err := h.fs.OpenReadWrite(h.fs.PathJoin(h.dir, failedSyncFile), vfs.WriteCategoryUnspecified); err == nil {
		file.Close()
	}
}

// Suspect reports whether this process has called DistrustCache since the last TrustCache.
func (h *Health) Suspect() bool { return h.suspect.Load() }

// CacheDistrusted reports whether DistrustCache may have been called since the last TrustCache.
func (h *Health) CacheDistrusted() bool {
	_, err := h.fs.Stat(h.fs.PathJoin(h.dir, failedSyncFile))
	return h.Suspect() || !errors.Is(err, fs.ErrNotExist)
}

// TrustCache is called once recovery has written all unsynced records again.
func (h *Health) TrustCache() {
	h.suspect.Store(false)
	_ = h.fs.Remove(h.fs.PathJoin(h.dir, failedSyncFile)) // if it stays, the next recovery does more work
}
