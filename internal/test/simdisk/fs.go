package simdisk

import (
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// FS is one process's access to a disk. It has no locks, because the goroutines of a killed process
// would hold them for a while.
type FS struct {
	disk   *Disk
	inject errorfs.InjectorFunc
	killed atomic.Bool
}

var _ vfs.FS = (*FS)(nil)

// Attach gives a process the disk. inject is called for each operation, and may delay it, fail it
// or call Kill. For a sync, it is called while the pages are on their way.
func (d *Disk) Attach(inject errorfs.InjectorFunc) *FS { return &FS{disk: d, inject: inject} }

// Kill makes all changes fail without effect, also those that are delayed. Reads go on, because
// Pebble retries some of them without a pause.
func (f *FS) Kill() { f.killed.Store(true) }

// Killed reports whether Kill has been called.
func (f *FS) Killed() bool { return f.killed.Load() }

// attempt calls finish under the disk's lock with the injected error, unless Kill forbids it.
func (f *FS) attempt(op errorfs.Op, finish func(injected error) error) error {
	var err error
	if !f.Killed() {
		err = f.inject(op)
	}
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.Killed() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
		err = syscall.EIO
	} else {
		err = finish(err)
	}
	if err == nil || err == io.EOF {
		return err
	}
	return &fs.PathError{Op: "access", Path: op.Path, Err: err}
}

// do is attempt for an operation that has no effect if it fails.
func (f *FS) do(kind errorfs.OpKind, name string, operation func() error) error {
	return f.attempt(errorfs.Op{Kind: kind, Path: name}, func(injected error) error {
		if injected != nil {
			return injected
		}
		return operation()
	})
}

func elements(name string) []string {
	return strings.FieldsFunc(path.Clean("/"+name), func(r rune) bool { return r == '/' })
}

// find returns the node at a path, or nil.
func (d *Disk) find(name string) *node {
	n := d.root
	for _, element := range elements(name) {
		if n = n.entries[element]; n == nil {
			break
		}
	}
	return n
}

// link gives a node a name, or removes the name if the node is nil.
func (d *Disk) link(name string, n *node) error {
	dir := d.find(path.Dir(name))
	if dir == nil || dir.entries == nil {
		return syscall.ENOENT
	}
	dir.change(change{path.Base(name): n})
	return nil
}

func (d *Disk) rename(old, name string) error {
	n := d.find(old)
	if n == nil {
		return syscall.ENOENT
	}
	if path.Dir(old) == path.Dir(name) {
		d.find(path.Dir(name)).change(change{path.Base(old): nil, path.Base(name): n})
		return nil
	}
	if err := d.link(name, n); err != nil {
		return err
	}
	return d.link(old, nil)
}

// open calls prepare, and then opens what is at the path.
func (f *FS) open(kind errorfs.OpKind, name string, prepare func() error) (vfs.File, error) {
	opened := &file{fs: f, name: name}
	err := f.do(kind, name, func() error {
		if err := prepare(); err != nil {
			return err
		}
		if opened.node = f.disk.find(name); opened.node == nil {
			return syscall.ENOENT
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return opened, nil
}

func nothing() error { return nil }

// Create implements vfs.FS.
func (f *FS) Create(name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return f.open(errorfs.OpCreate, name, func() error { return f.disk.link(name, newFile()) })
}

// Open implements vfs.FS.
func (f *FS) Open(name string, _ ...vfs.OpenOption) (vfs.File, error) {
	return f.open(errorfs.OpOpen, name, nothing)
}

// OpenDir implements vfs.FS.
func (f *FS) OpenDir(name string) (vfs.File, error) { return f.open(errorfs.OpOpenDir, name, nothing) }

// OpenReadWrite implements vfs.FS. It is injected as errorfs.OpCreate, because it may create the file.
func (f *FS) OpenReadWrite(name string, _ vfs.DiskWriteCategory, _ ...vfs.OpenOption) (vfs.File, error) {
	return f.open(errorfs.OpCreate, name, func() error {
		if f.disk.find(name) != nil {
			return nil
		}
		return f.disk.link(name, newFile())
	})
}

// ReuseForWrite implements vfs.FS.
func (f *FS) ReuseForWrite(old, name string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	return f.open(errorfs.OpReuseForWrite, name, func() error { return f.disk.rename(old, name) })
}

// Lock implements vfs.FS.
func (f *FS) Lock(name string) (io.Closer, error) {
	return f.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
}

// Link implements vfs.FS.
func (f *FS) Link(old, name string) error {
	return f.do(errorfs.OpLink, old, func() error {
		switch {
		case f.disk.find(old) == nil:
			return syscall.ENOENT
		case f.disk.find(name) != nil:
			return syscall.EEXIST
		}
		return f.disk.link(name, f.disk.find(old))
	})
}

// Rename implements vfs.FS.
func (f *FS) Rename(old, name string) error {
	return f.do(errorfs.OpRename, old, func() error { return f.disk.rename(old, name) })
}

// Remove implements vfs.FS.
func (f *FS) Remove(name string) error {
	return f.do(errorfs.OpRemove, name, func() error {
		switch n := f.disk.find(name); {
		case n == nil:
			return syscall.ENOENT
		case len(n.entries) > 0:
			return syscall.ENOTEMPTY
		}
		return f.disk.link(name, nil)
	})
}

// RemoveAll implements vfs.FS.
func (f *FS) RemoveAll(name string) error {
	return f.do(errorfs.OpRemoveAll, name, func() error {
		if f.disk.find(name) == nil {
			return nil
		}
		return f.disk.link(name, nil)
	})
}

// MkdirAll implements vfs.FS.
func (f *FS) MkdirAll(name string, _ os.FileMode) error {
	return f.do(errorfs.OpMkdirAll, name, func() error {
		dir := f.disk.root
		for _, element := range elements(name) {
			if dir.entries[element] == nil {
				dir.change(change{element: newDirectory()})
			}
			if dir = dir.entries[element]; dir.entries == nil {
				return syscall.ENOTDIR
			}
		}
		return nil
	})
}

// List implements vfs.FS.
func (f *FS) List(name string) (names []string, err error) {
	err = f.do(errorfs.OpList, name, func() error {
		dir := f.disk.find(name)
		if dir == nil {
			return syscall.ENOENT
		}
		names = slices.Sorted(maps.Keys(dir.entries))
		return nil
	})
	return names, err
}

// Stat implements vfs.FS.
func (f *FS) Stat(name string) (found vfs.FileInfo, err error) {
	err = f.do(errorfs.OpStat, name, func() error {
		n := f.disk.find(name)
		if n == nil {
			return syscall.ENOENT
		}
		found = n.info(name)
		return nil
	})
	return found, err
}

// GetDiskUsage implements vfs.FS. The free space is unknown.
func (*FS) GetDiskUsage(string) (vfs.DiskUsage, error) { return vfs.DiskUsage{}, vfs.ErrUnsupported }

// PathBase implements vfs.FS.
func (*FS) PathBase(name string) string { return path.Base(name) }

// PathJoin implements vfs.FS.
func (*FS) PathJoin(elements ...string) string { return path.Join(elements...) }

// PathDir implements vfs.FS.
func (*FS) PathDir(name string) string { return path.Dir(name) }

// Unwrap implements vfs.FS.
func (*FS) Unwrap() vfs.FS { return nil }
