package embedded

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

// volume tracks whether the data directory's volume stores what it is given. It outlives a
// reopening of the store.
type volume struct {
	fs  vfs.FS
	dir string
	log *zap.Logger

	hung         atomic.Int32          // operations that have exceeded hangTimeout and still run
	heartbeatErr atomic.Pointer[error] // why the last heartbeat failed
	syncErr      atomic.Pointer[error] // the first failed sync of a partition since the store was opened
	// suspect stands in for failedSyncFile, which a failing volume may not create.
	suspect atomic.Bool

	lastHeartbeat time.Time // used only by the supervisor
}

// health returns why the volume does not work now, or nil. It does no I/O, because I/O on a hung
// volume cannot be canceled.
func (v *volume) health() error {
	if v.hung.Load() > 0 {
		return errHung
	}
	return loadError(&v.heartbeatErr)
}

func loadError(p *atomic.Pointer[error]) error {
	if err := p.Load(); err != nil {
		return *err
	}
	return nil
}

// watch runs an operation that moves little data, and reports the volume as hung while it is
// overdue. Syncs of whole segments are not watched, because a slow volume may need minutes for one.
func (v *volume) watch(operation func() error) error {
	overdue := time.AfterFunc(hangTimeout, func() {
		if v.hung.Add(1) == 1 {
			v.log.Error("the volume hangs: the store is not ready until it responds", zap.String("dir", v.dir), zap.Duration("for", hangTimeout))
		}
	})
	err := operation()
	if !overdue.Stop() && v.hung.Add(-1) == 0 {
		v.log.Info("the volume responds again", zap.String("dir", v.dir))
	}
	return err
}

// heartbeat tests the volume if that is due, or if the last test failed.
func (v *volume) heartbeat() {
	if v.heartbeatErr.Load() == nil && time.Since(v.lastHeartbeat) < heartbeatInterval {
		return
	}
	v.lastHeartbeat = time.Now()
	err := v.syncPage()
	// A full disk, a removed directory and a process at its limits say nothing about the volume.
	unrelated := []error{syscall.ENOSPC, syscall.EDQUOT, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM, fs.ErrNotExist, fs.ErrPermission}
	if err == nil || slices.ContainsFunc(unrelated, func(cause error) bool { return errors.Is(err, cause) }) {
		if v.heartbeatErr.Swap(nil) != nil {
			v.log.Info("the volume accepts writes again", zap.String("dir", v.dir))
		}
		return
	}
	// Until its sync, the page is only in memory. An earlier error comes from the file system itself.
	if !errors.Is(err, errFsync) {
		err = mountError{err}
	}
	err = fmt.Errorf("%w: the volume has failed: %w", backend.ErrStorage, oneLine{err})
	if last := v.heartbeatErr.Swap(&err); last == nil || (*last).Error() != err.Error() {
		v.log.Error("the store is not ready until its volume works", zap.String("dir", v.dir), errorField(err))
	}
}

// syncPage overwrites a page in place. Unlike a new file, that does not wait for the file system's
// journal, which can be far behind on a busy volume.
func (v *volume) syncPage() error {
	var file vfs.File
	err := v.watch(func() (err error) {
		if file, err = v.fs.OpenReadWrite(v.fs.PathJoin(v.dir, probeFile), vfs.WriteCategoryUnspecified); err != nil {
			return err
		}
		if _, err = file.WriteAt(make([]byte, diskBlock), 0); err != nil {
			file.Close()
		}
		return err
	})
	if err != nil {
		return err
	}
	return v.watch(func() error { return fsyncError(errors.Join(file.SyncData(), file.Close())) })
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

// syncFailed records that a partition could not be synced, which makes the store reopen.
func (v *volume) syncFailed(err error) {
	err = fmt.Errorf("%w: %w", backend.ErrStorage, oneLine{err})
	v.syncErr.CompareAndSwap(nil, &err)
	v.distrustCache()
}

// distrustCache tells the next recovery, also that of another process, that the page cache may have
// bytes that the volume lacks.
func (v *volume) distrustCache() {
	v.suspect.Store(true)
	if file, err := v.fs.OpenReadWrite(v.fs.PathJoin(v.dir, failedSyncFile), vfs.WriteCategoryUnspecified); err == nil {
		file.Close()
	}
}

// cacheDistrusted reports whether distrustCache may have been called since the last trustCache.
func (v *volume) cacheDistrusted() bool {
	_, err := v.fs.Stat(v.fs.PathJoin(v.dir, failedSyncFile))
	return v.suspect.Load() || !errors.Is(err, fs.ErrNotExist)
}

// trustCache is called once recovery has written all unsynced records again.
func (v *volume) trustCache() {
	v.suspect.Store(false)
	_ = v.fs.Remove(v.fs.PathJoin(v.dir, failedSyncFile)) // if it stays, the next recovery does more work
}
