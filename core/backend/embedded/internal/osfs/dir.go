//go:build linux || darwin

package osfs

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// dir implements Dir. This file finds the descriptor for a path, and names.go has the operations.
type dir struct {
	path     string // as the callers spell it
	absolute string
	root     *os.File
	readOnly bool

	mu    sync.RWMutex
	held  map[string]*os.File // subdirectories, by name
	locks map[string]*os.File // by path
	model *unix.Stat_t        // the first subdirectory that was held, or nil
}

// Open opens a directory. With readOnly, nothing can be changed through it, and its locks are shared.
func Open(path string, readOnly bool) (Dir, error) {
	root, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0) // #nosec G304 -- storage.dir
	if err != nil {
		return nil, err
	}
	d := &dir{
		path: filepath.Clean(path), absolute: path, root: root, readOnly: readOnly,
		held: map[string]*os.File{}, locks: map[string]*os.File{},
	}
	// os.Getwd may return a path with symbolic links, after which ".." would lead elsewhere.
	if working, err := unix.Getwd(); err == nil && !filepath.IsAbs(path) {
		d.absolute = filepath.Join(working, path)
	}
	return d, nil
}

func (d *dir) Close() error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	err := d.root.Close()
	for _, f := range d.held {
		err = errors.Join(err, f.Close())
	}
	return err
}

func (d *dir) Hold(path string) error {
	name := filepath.Base(path)
	if d.subdirectory(name) != nil {
		return nil
	}
	f, err := d.open(path, unix.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return err
	}
	stat, err := statOf(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.held[name] = f
	if d.model == nil {
		d.model = stat
	}
	return nil
}

func (d *dir) subdirectory(name string) *os.File {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return d.held[name]
}

// at resolves a path for one of the *at system calls, such as openat. It passes call the descriptor of the root or of
// a held subdirectory, and the name relative to that. op names the operation in the error.
func (d *dir) at(op, path string, call func(fd int, name string) error) error {
	name, err := filepath.Rel(d.path, path)
	if err != nil {
		return &iofs.PathError{Op: op, Path: path, Err: err}
	}
	base := d.root
	first, rest, _ := strings.Cut(name, "/")
	if held := d.subdirectory(first); held != nil {
		base, name = held, filepath.Clean(rest)
	}
	if err := withDescriptor(base, func(fd int) error { return call(fd, name) }); err != nil {
		return &iofs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}

// change is like at, for an operation that may modify the directory. It fails if d is read-only, or has lost a lock
// file.
func (d *dir) change(op, path string, call func(fd int, name string) error) error {
	if d.readOnly {
		return &iofs.PathError{Op: op, Path: path, Err: unix.EROFS}
	}
	if err := d.checkLocks(); err != nil {
		// Return a permission error, and do not wrap err. Callers would take ErrNotExist to mean that their own file
		// is already gone, and other errors to mean that the volume has failed.
		return &iofs.PathError{Op: op, Path: path, Err: fmt.Errorf("%w: %s", iofs.ErrPermission, err.Error())}
	}
	return d.at(op, path, call)
}

// withDescriptor keeps a file open during a system call, which it repeats after a signal.
func withDescriptor(f *os.File, call func(fd int) error) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	var result error = unix.EINTR
	for err == nil && result == unix.EINTR {
		err = raw.Control(func(fd uintptr) { result = call(int(fd)) }) // #nosec G115 -- a file descriptor
	}
	if err != nil {
		return err
	}
	return result
}

func statOf(f *os.File) (*unix.Stat_t, error) {
	stat := new(unix.Stat_t)
	return stat, withDescriptor(f, func(fd int) error { return unix.Fstat(fd, stat) })
}

func (d *dir) stat(path string) (*unix.Stat_t, error) {
	stat := new(unix.Stat_t)
	return stat, d.at("stat", path, func(fd int, name string) error { return unix.Fstatat(fd, name, stat, 0) })
}

// fileID tells apart the files that exist at one time.
type fileID struct {
	device device
	inode  uint64
}

func idOf(stat *unix.Stat_t) fileID { return fileID{device(stat.Dev), stat.Ino} }

func (d *dir) Check() error {
	byName := func(path string) (*unix.Stat_t, error) {
		stat := new(unix.Stat_t)
		return stat, unix.Stat(path, stat)
	}
	if err := checkNames(d.absolute, d.root, byName); err != nil {
		return err
	}
	d.mu.RLock()
	held := maps.Clone(d.held)
	d.mu.RUnlock()
	for name, f := range held {
		if err := checkNames(filepath.Join(d.absolute, name), f, byName); err != nil {
			return err
		}
	}
	return d.checkLocks()
}

func (d *dir) checkLocks() error {
	d.mu.RLock()
	locks := maps.Clone(d.locks)
	d.mu.RUnlock()
	for path, f := range locks {
		if err := checkNames(path, f, d.stat); err != nil {
			return err
		}
	}
	return nil
}

// checkNames returns an error if a path certainly does not name an open file. Other errors, such as
// those of a failing volume, are left to the operation that meets them.
func checkNames(path string, f *os.File, stat func(string) (*unix.Stat_t, error)) error {
	named, err := stat(path)
	if errors.Is(err, iofs.ErrNotExist) {
		return fmt.Errorf("%s: %w", path, iofs.ErrNotExist)
	}
	opened, openedErr := statOf(f)
	if errors.Join(err, openedErr) == nil && idOf(named) != idOf(opened) {
		return fmt.Errorf("%s %w", path, ErrReplaced)
	}
	return nil
}

func (d *dir) PathBase(path string) string        { return filepath.Base(path) }
func (d *dir) PathJoin(elements ...string) string { return filepath.Join(elements...) }
func (d *dir) PathDir(path string) string         { return filepath.Dir(path) }
func (d *dir) Unwrap() vfs.FS                     { return nil }
