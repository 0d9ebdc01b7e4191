//go:build linux || darwin

package osfs

import (
	"errors"
	iofs "io/fs"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// The operations in this file do what those of vfs.Default do.

// open opens a file with the flags of open(2).
func (d *dir) open(path string, flags int) (f *os.File, _ error) {
	run := d.at
	if flags&unix.O_RDWR != 0 {
		run = d.change
	}
	err := run("open", path, func(base int, name string) error {
		fd, err := unix.Openat(base, name, flags|unix.O_CLOEXEC, 0o666)
		if err != nil {
			return err
		}
		if flags&unix.O_EXCL != 0 {
			d.giveToOwner(func(user, group int) error { return unix.Fchown(fd, user, group) })
		}
		f = os.NewFile(uintptr(fd), path) // #nosec G115 -- a file descriptor
		return nil
	})
	return f, err
}

// openOrCreate opens a file for writing, and creates it if it is missing. It does not simply use O_CREAT, because
// open must know whether the file is new: only a new file is given to the store's owner.
func (d *dir) openOrCreate(path string) (*os.File, error) {
	f, err := d.open(path, unix.O_RDWR)
	if errors.Is(err, iofs.ErrNotExist) {
		f, err = d.open(path, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL)
	}
	if errors.Is(err, iofs.ErrExist) { // it has just been created, or is a symbolic link to a missing file
		return d.open(path, unix.O_RDWR|unix.O_CREAT)
	}
	return f, err
}

// Create replaces an existing file, so that its other hard links keep their contents.
func (d *dir) Create(path string, _ vfs.DiskWriteCategory) (vfs.File, error) {
	for {
		f, err := d.open(path, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL)
		if !errors.Is(err, iofs.ErrExist) {
			return newFile(f, err)
		}
		if err := unlessMissing(d.Remove(path)); err != nil {
			return nil, err
		}
	}
}

func (d *dir) Open(path string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.open(path, unix.O_RDONLY)
	return newFile(f, err, opts...)
}

func (d *dir) OpenReadWrite(path string, _ vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.openOrCreate(path)
	return newFile(f, err, opts...)
}

func (d *dir) OpenDir(path string) (vfs.File, error) { return d.Open(path) }

func (d *dir) ReuseForWrite(old, path string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if err := d.Rename(old, path); err != nil {
		return nil, err
	}
	return d.OpenReadWrite(path, c)
}

func (d *dir) Truncate(path string, size int64) error {
	f, err := d.open(path, unix.O_RDWR)
	if err != nil {
		return err
	}
	return errors.Join(f.Truncate(size), f.Close())
}

func (d *dir) Link(old, path string) error {
	return d.between("link", old, path, func(oldBase int, oldName string, base int, name string) error {
		return unix.Linkat(oldBase, oldName, base, name, 0)
	})
}

func (d *dir) Rename(old, path string) error { return d.between("rename", old, path, unix.Renameat) }

// between is like dir.change, for an operation on two paths, such as a rename. call gets a descriptor and a relative
// name for each.
func (d *dir) between(op, old, path string, call func(oldBase int, oldName string, base int, name string) error) error {
	return d.change(op, old, func(oldBase int, oldName string) error {
		return d.at("to", path, func(base int, name string) error { return call(oldBase, oldName, base, name) })
	})
}

func (d *dir) Remove(path string) error {
	return d.change("remove", path, func(base int, name string) error {
		asFile := unix.Unlinkat(base, name, 0)
		if asFile == nil {
			return nil
		}
		if asDirectory := unix.Unlinkat(base, name, unix.AT_REMOVEDIR); asDirectory != unix.ENOTDIR {
			return asDirectory
		}
		return asFile
	})
}

// RemoveAll removes a symbolic link, and not what it leads to.
func (d *dir) RemoveAll(path string) error {
	err := d.Remove(path)
	if errors.Is(err, iofs.ErrExist) { // a directory that is not empty
		var names []string
		names, err = d.List(path)
		for _, name := range names {
			err = errors.Join(err, d.RemoveAll(filepath.Join(path, name)))
		}
		if err == nil {
			err = d.Remove(path)
		}
	}
	return unlessMissing(err)
}

// unlessMissing drops the error of removing what is already gone.
func unlessMissing(err error) error {
	if errors.Is(err, iofs.ErrNotExist) {
		return nil
	}
	return err
}

func (d *dir) MkdirAll(path string, mode os.FileMode) error {
	if d.isDirectory(path) {
		return nil
	}
	if parent := filepath.Dir(path); parent != path && path != d.path {
		if err := d.MkdirAll(parent, mode); err != nil {
			return err
		}
	}
	err := d.change("mkdir", path, func(base int, name string) error {
		err := unix.Mkdirat(base, name, uint32(mode.Perm()))
		if err == nil {
			d.giveToOwner(func(user, group int) error { return unix.Fchownat(base, name, user, group, unix.AT_SYMLINK_NOFOLLOW) })
		}
		return err
	})
	if d.isDirectory(path) { // another goroutine may have created it
		return nil
	}
	return err
}

func (d *dir) isDirectory(path string) bool {
	info, err := d.Stat(path)
	return err == nil && info.IsDir()
}

func (d *dir) List(path string) ([]string, error) {
	f, err := d.open(path, unix.O_RDONLY|unix.O_DIRECTORY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.Readdirnames(-1)
}

func (d *dir) Stat(path string) (vfs.FileInfo, error) {
	stat, err := d.stat(path)
	if err != nil {
		return nil, err
	}
	return fileInfo{filepath.Base(path), stat}, nil
}

// GetDiskUsage describes the file system of the nearest directory that is held. It opens no file, so it
// also works in a process that has run out of descriptors.
func (d *dir) GetDiskUsage(path string) (vfs.DiskUsage, error) {
	var stat unix.Statfs_t
	err := d.at("statfs", path, func(base int, _ string) error { return unix.Fstatfs(base, &stat) })
	block := blockSize(&stat)
	return vfs.DiskUsage{AvailBytes: block * stat.Bavail, TotalBytes: block * stat.Blocks, UsedBytes: block * (stat.Blocks - stat.Bfree)}, err
}
