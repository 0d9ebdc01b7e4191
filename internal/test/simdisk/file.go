package simdisk

import (
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// file is an open file or directory.
type file struct {
	fs   *FS
	name string
	node *node
	pos  int64
}

func (f *file) Read(p []byte) (int, error) {
	n, err := f.read(errorfs.OpFileRead, p, f.pos)
	f.pos += int64(n)
	if n > 0 {
		return n, nil
	}
	return 0, err
}

func (f *file) ReadAt(p []byte, at int64) (int, error) { return f.read(errorfs.OpFileReadAt, p, at) }

func (f *file) read(kind errorfs.OpKind, p []byte, at int64) (n int, err error) {
	err = f.fs.attempt(errorfs.Op{Kind: kind, Path: f.name, Offset: at}, func(injected error) error {
		if injected != nil {
			return injected
		}
		if n = copy(p, f.node.cached[min(int(at), len(f.node.cached)):]); n < len(p) {
			return io.EOF
		}
		return nil
	})
	return n, err
}

func (f *file) Write(p []byte) (int, error) {
	n, err := f.write(errorfs.OpFileWrite, p, f.pos)
	f.pos += int64(n)
	return n, err
}

func (f *file) WriteAt(p []byte, at int64) (int, error) { return f.write(errorfs.OpFileWriteAt, p, at) }

// write lets none, a part or all of a failing write reach the cache.
func (f *file) write(kind errorfs.OpKind, p []byte, at int64) (n int, err error) {
	err = f.fs.attempt(errorfs.Op{Kind: kind, Path: f.name, Offset: at}, func(injected error) error {
		n = len(p)
		if injected != nil {
			n = []int{0, f.fs.disk.random.IntN(n + 1), n}[f.fs.disk.random.IntN(3)]
		}
		f.node.write(p[:n], int(at))
		return injected
	})
	return n, err
}

func (f *file) Sync() error     { return f.sync(errorfs.OpFileSync) }
func (f *file) SyncData() error { return f.sync(errorfs.OpFileSyncData) }

// sync writes the dirty pages. A concurrent sync waits for it, but does not share its error.
func (f *file) sync(kind errorfs.OpKind) error {
	n, d := f.node, f.fs.disk
	if n.syncing == nil {
		return f.syncDirectory(kind)
	}
	n.syncing <- struct{}{}
	defer func() { <-n.syncing }()
	d.mu.Lock()
	n.writing = map[int][]byte{}
	for i := range n.dirty {
		n.writing[i] = slices.Clone(page(n.cached, i))
	}
	clear(n.dirty)
	d.mu.Unlock()

	err := f.fs.attempt(errorfs.Op{Kind: kind, Path: f.name}, func(injected error) error {
		some := d.random.IntN(2) == 0
		for _, i := range slices.Sorted(maps.Keys(n.writing)) {
			if injected == nil || some && d.random.IntN(2) == 0 {
				n.stored = put(n.stored, n.writing[i], i*pageSize)
			}
		}
		n.writing = nil
		return injected
	})

	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range n.writing { // the process was killed first
		n.dirty[i] = true
	}
	n.writing = nil
	return err
}

// syncDirectory can be retried after a failure, because a journal does not forget changes.
func (f *file) syncDirectory(kind errorfs.OpKind) error {
	n := f.node
	f.fs.disk.mu.Lock()
	covered := n.synced + len(n.unsynced)
	f.fs.disk.mu.Unlock()
	return f.fs.do(kind, f.name, func() error {
		for ; n.synced < covered; n.synced++ {
			n.unsynced[0].applyTo(n.storedEntries)
			n.unsynced = n.unsynced[1:]
		}
		return nil
	})
}

func (f *file) Stat() (found vfs.FileInfo, err error) {
	err = f.fs.do(errorfs.OpFileStat, f.name, func() error { found = f.node.info(f.name); return nil })
	return found, err
}

func (f *file) Close() error { return f.fs.do(errorfs.OpFileClose, f.name, nothing) }

func (*file) SyncTo(int64) (full bool, _ error) { return false, nil }
func (*file) Preallocate(_, _ int64) error      { return nil }
func (*file) Prefetch(_, _ int64) error         { return nil }
func (*file) Fd() uintptr                       { return vfs.InvalidFd }

type info struct {
	name string
	size int64
	mode fs.FileMode
}

func (n *node) info(name string) info {
	if n.entries != nil {
		return info{path.Base(name), 0, fs.ModeDir | 0o700}
	}
	return info{path.Base(name), int64(len(n.cached)), 0o600}
}

func (i info) Name() string         { return i.name }
func (i info) Size() int64          { return i.size }
func (i info) Mode() fs.FileMode    { return i.mode }
func (i info) IsDir() bool          { return i.mode.IsDir() }
func (info) ModTime() time.Time     { return time.Time{} }
func (info) Sys() any               { return nil }
func (info) DeviceID() vfs.DeviceID { return vfs.DeviceID{} }
