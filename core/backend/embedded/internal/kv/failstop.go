package kv

import (
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// failStopFS is a file system wrapper that hides write errors from Pebble, the database of the
// metadata store, which panics or deadlocks on most of them. The first error is reported to onError
// and "detaches" the wrapper from the disk: the directory stays as a crash would have left it, and
// later writes only appear to succeed. New files are then created in memory. Pebble can still be
// read, closed and opened again.
//
// Errors in creating and writing table (.sst) files are an exception. They are passed on to Pebble,
// which retries them, and do not detach the wrapper.
type failStopFS struct {
	*volume.FS
	// onError is called with a write error before Pebble sees the write succeed.
	onError func(error)
	// freeSpace tries to free disk space and reports whether it did.
	freeSpace func() bool

	// lastListing is the last successful result of List.
	lastListing atomic.Pointer[[]string]
	detached    atomic.Bool
	memory      *vfs.MemFS // files created since detaching, by base name
}

// ErrDetached is the failure of a database that was opened for a DryRun.
var ErrDetached = errors.New("the metadata store no longer writes to disk")

func newFailStopFS(fs *volume.FS, onError func(error), freeSpace func() bool) *failStopFS {
	return &failStopFS{FS: fs, onError: onError, freeSpace: freeSpace, memory: vfs.NewMem()}
}

// try runs an operation that changes the disk. If the disk is full, it frees
// space and retries once.
func (fs *failStopFS) try(op func() error) error {
	if fs.detached.Load() {
		return ErrDetached
	}
	err := op()
	if err != nil && vfs.IsNoSpaceError(err) && fs.freeSpace() {
		err = op()
	}
	return err
}

// detachOnError detaches the file system if there is an error, and returns nil.
func (fs *failStopFS) detachOnError(err error) error {
	if err != nil && !errors.Is(err, ErrDetached) {
		fs.onError(err)
		fs.detached.Store(true)
	}
	return nil
}

func (fs *failStopFS) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasPrefix(fs.PathBase(name), "marker.") {
		// Pebble creates a marker file to switch to a new manifest, without having synced the
		// manifest's directory entry. Sync it now, so that the marker cannot point to a lost file.
		_ = fs.detachOnError(fs.try(func() error { return fs.FS.SyncDir(fs.PathDir(name)) }))
	}
	return fs.create(name, c, func() (vfs.File, error) { return fs.FS.Create(name, c) })
}

func (fs *failStopFS) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return fs.create(name, c, func() (vfs.File, error) { return fs.FS.ReuseForWrite(old, name, c) })
}

// create creates a file by calling onDisk. If the wrapper is detached, or detaches because onDisk
// fails, it creates the file in memory instead.
func (fs *failStopFS) create(name string, c vfs.DiskWriteCategory, onDisk func() (vfs.File, error)) (vfs.File, error) {
	f := &failStopFile{fs: fs, filterError: fs.detachOnError}
	if strings.HasSuffix(name, ".sst") {
		f.filterError = func(err error) error { return err }
	}
	err := fs.try(func() (err error) {
		f.File, err = onDisk()
		return err
	})
	if err == nil {
		return f, nil
	}
	if !errors.Is(err, ErrDetached) && f.filterError(err) != nil {
		return nil, err
	}
	return fs.memory.Create(fs.PathBase(name), c)
}

func (fs *failStopFS) OpenDir(name string) (vfs.File, error) {
	dir, err := fs.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return &failStopFile{File: dir, fs: fs, filterError: fs.detachOnError}, nil
}

func (fs *failStopFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	if f, err := fs.memory.Open(fs.PathBase(name)); err == nil {
		return f, nil
	}
	return fs.FS.Open(name, opts...)
}

func (fs *failStopFS) Stat(name string) (vfs.FileInfo, error) {
	if info, err := fs.memory.Stat(fs.PathBase(name)); err == nil {
		return info, nil
	}
	return fs.FS.Stat(name)
}

// List repeats its last result if the directory cannot be listed again. At the end
// of opening a database, Pebble lists the directory to find obsolete files. After an
// error there, Pebble would close the database but leave its background work running.
func (fs *failStopFS) List(dir string) ([]string, error) {
	names, err := fs.FS.List(dir)
	if err == nil {
		listed := slices.Clone(names)
		fs.lastListing.Store(&listed)
	} else if last := fs.lastListing.Load(); last != nil {
		return slices.Clone(*last), nil
	}
	return names, err
}

func (fs *failStopFS) Remove(name string) error {
	if fs.detached.Load() {
		return fs.memory.RemoveAll(fs.PathBase(name))
	}
	return fs.FS.Remove(name)
}

// Rename does nothing once detached: Pebble does not read what it renames.
func (fs *failStopFS) Rename(old, name string) error {
	return fs.detachOnError(fs.try(func() error { return fs.FS.Rename(old, name) }))
}

// MkdirAll restricts the permissions to volume.DirMode. With Pebble's default, every user could read the
// credentials that are kept in the metadata store.
func (fs *failStopFS) MkdirAll(dir string, perm os.FileMode) error {
	if fs.detached.Load() {
		return nil
	}
	return fs.FS.MkdirAll(dir, perm&volume.DirMode)
}

func (fs *failStopFS) Lock(name string) (io.Closer, error) {
	if fs.detached.Load() {
		return io.NopCloser(nil), nil
	}
	return fs.FS.Lock(name)
}

func (fs *failStopFS) Unwrap() vfs.FS { return fs.FS }

// failStopFile is a file or directory on disk that Pebble writes to.
type failStopFile struct {
	vfs.File
	fs *failStopFS
	// filterError maps a disk error to the error that Pebble sees.
	filterError func(error) error
}

func (f *failStopFile) Write(p []byte) (int, error) {
	written := 0
	err := f.filterError(f.fs.try(func() error {
		n, err := f.File.Write(p[written:])
		written += n
		return err
	}))
	if err != nil {
		return written, err
	}
	return len(p), nil
}

// WriteAt writes only the zeros of a walFile. The log works without them, so an error does not detach the file system.
func (f *failStopFile) WriteAt(p []byte, offset int64) (int, error) {
	if f.fs.detached.Load() {
		return 0, ErrDetached
	}
	return f.File.WriteAt(p, offset)
}

func (f *failStopFile) Sync() error { return f.sync(f.File.Sync) }

func (f *failStopFile) SyncData() error { return f.sync(f.File.SyncData) }

func (f *failStopFile) SyncTo(length int64) (full bool, err error) {
	err = f.sync(func() (err error) {
		full, err = f.File.SyncTo(length)
		return err
	})
	return full, err
}

// sync never retries: a second fsync can succeed although the data is lost.
func (f *failStopFile) sync(sync func() error) error {
	if f.fs.detached.Load() {
		return nil
	}
	return f.filterError(sync())
}

func (f *failStopFile) Stat() (vfs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil && f.filterError(err) == nil {
		return f.fs.memory.Stat("/") // Pebble uses the size only for statistics
	}
	return info, err
}

func (f *failStopFile) Close() error { return f.filterError(f.File.Close()) }
