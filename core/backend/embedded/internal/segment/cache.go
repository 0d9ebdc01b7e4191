package segment

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// Cache is a cache of open segment files. It opens them on demand, and stays within a limit by
// closing those that were not used recently (the clock algorithm, an approximation of LRU).
// It exceeds the limit while all open files are in use, which the slots of package volume bound.
type Cache struct {
	fs    *volume.FS
	limit int
	// ranges tracks the file descriptors that fetches hold for sendfile (ranges.go). They count
	// towards the limit too.
	ranges *Ranges

	reads, writes, creations volume.Slots

	mu   sync.Mutex
	open []*Handle // all open files, in no order
	hand int       // the clock hand: index of the next candidate for eviction
}

// NewCache returns a cache that keeps up to limit files open, less those of ranges.
func NewCache(files *volume.FS, limit int, ranges *Ranges) *Cache {
	return &Cache{
		fs: files, limit: limit, ranges: ranges,
		reads:     make(volume.Slots, volume.ConcurrentReads),
		writes:    make(volume.Slots, volume.ConcurrentWrites),
		creations: make(volume.Slots, volume.ConcurrentCreations),
	}
}

// Len returns the number of open files.
func (c *Cache) Len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}

// Handle is the open file of a segment.
type Handle struct {
	volume.File
	owner    *File
	writable bool
	used     atomic.Bool // used since the clock hand last passed
	index    int         // index in files.open
	refs     int         // guarded by owner.mu
	// firstAppend is the position of the first append through this handle, or nil.
	firstAppend atomic.Pointer[int64]
}

// Append writes bytes at the end of a segment. Calls for one segment must not overlap. attempted is false
// if the file could not be opened, and so is unchanged.
func (c *Cache) Append(s *File, b []byte, position int64) (attempted bool, _ error) {
	c.writes.Take()
	defer c.writes.Release()
	h, err := c.ForWriting(s)
	if err != nil {
		return false, err
	}
	defer h.Release()
	if h.firstAppend.Load() == nil {
		h.firstAppend.Store(new(position))
	}
	_, err = h.WriteAt(b, position)
	return true, err
}

// HasWritten reports whether all appends from a position on went through this handle. Only then is a sync of this
// handle certain to report a lost write: the kernel may forget the error while nobody has the file open.
func (h *Handle) HasWritten(from int64) bool {
	first := h.firstAppend.Load()
	return first != nil && *first <= from
}

// ErrDeleted is the error for a segment that has left its log.
var ErrDeleted = errors.New("segment has been deleted")

// Reading is a handle together with a slot for reads.
type Reading struct {
	*Handle
	slots volume.Slots
}

// Release gives both back.
func (r Reading) Release() {
	r.Handle.Release()
	r.slots.Release()
}

// ForReading waits for a slot, and returns a handle of a file. The caller must release it before it asks
// for another, or all slots could be waiting for each other.
func (c *Cache) ForReading(s *File) (Reading, error) {
	c.reads.Take()
	h, err := c.acquire(s, false)
	if err != nil {
		c.reads.Release()
		return Reading{}, err
	}
	return Reading{h, c.reads}, nil
}

// ForWriting returns a writable handle, which the caller must release. It takes no slot, so the number
// of callers must be bounded.
func (c *Cache) ForWriting(s *File) (*Handle, error) { return c.acquire(s, true) }

// acquire returns the handle of a segment, and opens the file if necessary. If write is true, the
// handle is writable. The caller must release it.
func (c *Cache) acquire(s *File, write bool) (*Handle, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.deleted {
		return nil, ErrDeleted
	}
	// A writer cannot use a read-only handle. Close that handle now if nobody uses it.
	if s.h != nil && s.h.refs == 0 && write && !s.h.writable {
		c.unlist(s.h)
		s.h.Close()
		s.h = nil
	}
	if s.h == nil || write && !s.h.writable {
		// Check first, because opening for writing would create a missing file.
		if _, err := c.fs.Stat(s.Name); err != nil {
			return nil, err
		}
		file, err := c.openFile(s.Name, write)
		if err != nil {
			return nil, err
		}
		c.put(s, file, write)
	}
	s.h.refs++
	s.h.used.Store(true)
	return s.h, nil
}

func (c *Cache) openFile(name string, write bool) (volume.File, error) {
	if write {
		return c.fs.OpenFile(name)
	}
	return c.fs.Open(name)
}

// WhileCreating waits for a slot, and then calls create, which makes a file or directory.
func (c *Cache) WhileCreating(create func() error) error {
	c.creations.Take()
	defer c.creations.Release()
	return create()
}

// Adopt puts a newly created file into the cache.
func (c *Cache) Adopt(s *File, file volume.File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.put(s, file, true) // true: the file is open for writing
}

// put stores a segment's open file, evicting others if necessary; s.mu is held. If
// it replaces a handle that is in use, the last release closes that one.
func (c *Cache) put(s *File, file volume.File, writable bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.h != nil {
		c.unlistLocked(s.h)
	}
	c.evictUnused()
	s.h = &Handle{File: file, owner: s, writable: writable, index: len(c.open)}
	c.open = append(c.open, s.h)
}

// evictUnused closes unused files, and reports whether another file may be opened; c.mu is held.
func (c *Cache) evictUnused() bool {
	limit := c.limit - int(c.ranges.open.Load())
	// The hand may need two rounds, because the first only clears the "used" flags.
	for tries := 2 * len(c.open); len(c.open) >= limit && tries > 0; tries-- {
		c.hand %= len(c.open)
		c.evict(c.open[c.hand])
		c.hand++
	}
	return len(c.open) < limit
}

// evict closes a file unless it is in use or was used recently.
func (c *Cache) evict(h *Handle) {
	if h.used.Swap(false) || !h.owner.mu.TryLock() {
		return
	}
	defer h.owner.mu.Unlock()
	if h.refs > 0 || h.owner.h != h {
		return
	}
	h.owner.h = nil
	c.unlistLocked(h)
	h.Close()
}

func (c *Cache) unlist(h *Handle) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unlistLocked(h)
}

// unlistLocked takes a handle off the list of open files; c.mu is held.
func (c *Cache) unlistLocked(h *Handle) {
	if h.index >= len(c.open) || c.open[h.index] != h {
		return
	}
	last := len(c.open) - 1
	c.open[h.index] = c.open[last]
	c.open[h.index].index = h.index
	c.open[last] = nil
	c.open = c.open[:last]
}

// Release drops a reference. The last one closes a handle that has been
// replaced or dropped.
func (h *Handle) Release() {
	s := h.owner
	s.mu.Lock()
	defer s.mu.Unlock()
	h.refs--
	if h.refs == 0 && (s.deleted || s.h != h) {
		h.Close()
	}
}

// Drop closes the file of a segment, at once or when the last user releases it.
// Later calls of acquire return ErrDeleted.
func (c *Cache) Drop(s *File) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.deleted = true
	if s.h == nil {
		return
	}
	c.unlist(s.h)
	if s.h.refs == 0 {
		s.h.Close()
	}
	s.h = nil
}

// Sync syncs a segment's file to disk. Once that has failed, it always does: the kernel reports a
// lost write only once, and a concurrent or later fsync would succeed without it.
func (c *Cache) Sync(s *File) error {
	h, err := c.ForWriting(s)
	if err != nil {
		return err
	}
	defer h.Release()
	s.syncing.Lock()
	defer s.syncing.Unlock()
	if s.syncErr == nil {
		s.syncErr = h.SyncData()
	}
	return s.syncErr
}

// CloseAll closes all open files. None may be in use.
func (c *Cache) CloseAll() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var errs []error
	for _, h := range c.open {
		errs = append(errs, h.Close())
	}
	c.open = nil
	return errors.Join(errs...)
}
