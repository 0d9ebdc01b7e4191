package embedded

import (
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/iggykafka/gateway/internal/util/iolock"
)

const (
	// MinOpenFiles is the smallest value of [Config.OpenFiles].
	MinOpenFiles = 16
	// ReservedFiles is the number of file descriptors that a store needs besides
	// [Config.OpenFiles]: those of the metadata store, and those that syncs, scans and
	// compaction hold briefly.
	ReservedFiles = metaOpenFiles + 64
	// metaOpenFiles is the maximum number of open files of the metadata store.
	metaOpenFiles = 100
)

// files is a cache of open segment files. It opens them on demand, and stays within a limit by
// closing those that were not used recently (the clock algorithm, an approximation of LRU).
// It exceeds the limit while all open files are in use.
type files struct {
	fs    vfs.FS
	limit int
	// ranges tracks the file descriptors that fetches hold for sendfile (ranges.go). They count
	// towards the limit too.
	ranges *ranges

	mu   sync.Mutex
	open []*handle // all open files, in no order
	hand int       // the clock hand: index of the next candidate for eviction
}

// handle is the open file of a segment.
type handle struct {
	vfs.File
	slot     *slot
	writable bool
	used     atomic.Bool // used since the clock hand last passed
	index    int         // index in files.open
	refs     int         // guarded by slot.mu
	// firstAppend is the position of the first append through this handle, or nil.
	firstAppend atomic.Pointer[int64]
}

// appending records an append at a position. The partition's write lock is held.
func (h *handle) appending(position int64) {
	if h.firstAppend.Load() == nil {
		h.firstAppend.Store(new(position))
	}
}

// hasWritten reports whether all appends from a position on went through this handle. Only then is its
// sync certain to report that one of them was lost.
func (h *handle) hasWritten(from int64) bool {
	first := h.firstAppend.Load()
	return first != nil && *first <= from
}

// slot is the field of a segment that holds its handle. h is nil while the file is not open.
type slot struct {
	mu      sync.Mutex
	h       *handle
	deleted bool // the file has been deleted: close it on the last release

	// syncing is held during an fsync, and guards syncErr, the error of the first that failed.
	syncing iolock.Mutex
	syncErr error
}

var errSegmentDeleted = errors.New("segment has been deleted")

// acquire returns the handle in a slot, and opens the file if necessary. If write is true, the
// handle is writable. The caller must release it.
func (f *files) acquire(s *slot, name string, write bool) (*handle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.deleted {
		return nil, errSegmentDeleted
	}
	// A writer cannot use a read-only handle. Close that handle now if nobody uses it.
	if s.h != nil && s.h.refs == 0 && write && !s.h.writable {
		f.unlist(s.h)
		s.h.Close()
		s.h = nil
	}
	if s.h == nil || write && !s.h.writable {
		// Check first, because opening for writing would create a missing file.
		if _, err := f.fs.Stat(name); err != nil {
			return nil, err
		}
		file, err := f.openFile(name, write)
		if err != nil {
			return nil, err
		}
		f.put(s, file, write)
	}
	s.h.refs++
	s.h.used.Store(true)
	return s.h, nil
}

func (f *files) openFile(name string, write bool) (vfs.File, error) {
	if write {
		return f.fs.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
	}
	return f.fs.Open(name)
}

// adopt puts a newly created file into its slot.
func (f *files) adopt(s *slot, file vfs.File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f.put(s, file, true) // true: the file is open for writing
}

// put stores a file in a slot, evicting others if necessary; s.mu is held. If
// it replaces a handle that is in use, the last release closes that one.
func (f *files) put(s *slot, file vfs.File, writable bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if s.h != nil {
		f.unlistLocked(s.h)
	}
	f.evictUnused()
	s.h = &handle{File: file, slot: s, writable: writable, index: len(f.open)}
	f.open = append(f.open, s.h)
}

// evictUnused closes unused files, and reports whether another file may be opened; f.mu is held.
func (f *files) evictUnused() bool {
	limit := f.limit - int(f.ranges.open.Load())
	// The hand may need two rounds, because the first only clears the "used" flags.
	for tries := 2 * len(f.open); len(f.open) >= limit && tries > 0; tries-- {
		f.hand %= len(f.open)
		f.evict(f.open[f.hand])
		f.hand++
	}
	return len(f.open) < limit
}

// evict closes a file unless it is in use or was used recently.
func (f *files) evict(h *handle) {
	if h.used.Swap(false) || !h.slot.mu.TryLock() {
		return
	}
	defer h.slot.mu.Unlock()
	if h.refs > 0 || h.slot.h != h {
		return
	}
	h.slot.h = nil
	f.unlistLocked(h)
	h.Close()
}

func (f *files) unlist(h *handle) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.unlistLocked(h)
}

// unlistLocked takes a handle off the list of open files; f.mu is held.
func (f *files) unlistLocked(h *handle) {
	if h.index >= len(f.open) || f.open[h.index] != h {
		return
	}
	last := len(f.open) - 1
	f.open[h.index] = f.open[last]
	f.open[h.index].index = h.index
	f.open[last] = nil
	f.open = f.open[:last]
}

// release drops a reference. The last one closes a handle that has been
// replaced or dropped.
func (h *handle) release() {
	s := h.slot
	s.mu.Lock()
	defer s.mu.Unlock()
	h.refs--
	if h.refs == 0 && (s.deleted || s.h != h) {
		h.Close()
	}
}

// drop closes the file of a slot, at once or when the last user releases it.
// Later calls of acquire return errSegmentDeleted.
func (f *files) drop(s *slot) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deleted = true
	if s.h == nil {
		return
	}
	f.unlist(s.h)
	if s.h.refs == 0 {
		s.h.Close()
	}
	s.h = nil
}

// sync syncs a segment's file to disk. Once that has failed, it always does: the kernel reports a
// lost write only once, and a concurrent or later fsync would succeed without it.
func (f *files) sync(seg *segment) error {
	h, err := f.acquire(&seg.slot, seg.name, true) // true: open it for writing
	if err != nil {
		return err
	}
	defer h.release()
	s := &seg.slot
	s.syncing.Lock()
	defer s.syncing.Unlock()
	if s.syncErr == nil {
		s.syncErr = fsyncError(h.SyncData())
	}
	return s.syncErr
}

// closeAll closes all open files. None may be in use.
func (f *files) closeAll() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	var errs []error
	for _, h := range f.open {
		errs = append(errs, h.Close())
	}
	f.open = nil
	return errors.Join(errs...)
}

// adviceFor returns advice for the operator about a file system error.
func adviceFor(err error) string {
	switch {
	case errors.Is(err, fs.ErrPermission):
		return "give the gateway's user read and write permission on the file"
	case errors.Is(err, fs.ErrNotExist):
		return "restore the file from a backup"
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		return "raise the limit on open files (ulimit -n, LimitNOFILE=), or lower storage.open_files"
	}
	return "check the disk, then restart the gateway"
}

func syncDir(fs vfs.FS, dir string) error {
	d, err := fs.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("open %s: %w", dir, err)
	}
	return errors.Join(fsyncError(d.Sync()), d.Close())
}

// errFsync marks a failed fsync, as opposed to a failure to open the file for it.
// The kernel may have dropped the unwritten pages, so a second fsync proves nothing.
var errFsync = errors.New("fsync failed")

func fsyncError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errFsync, err)
}
