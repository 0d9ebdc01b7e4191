// Package osfs is the operating system's file system, with syncs that succeed only if the data is
// on the device.
//
// On ext4, fsync alone does not ensure that. It waits for the journal transaction that holds the
// file's size and extents, and reports that transaction's failure only if it had to wait. If another
// thread's commit has just failed, the transaction counts as complete, and only a flush of the
// device's cache is left. That flush fails on a dead device, but not on one without a write cache,
// as network volumes often are, or on one that has failed only for a moment. fsync then succeeds,
// and the next mount has no trace of the data.
//
// A failed commit aborts the journal until the next mount, and does so before the transaction counts
// as complete. A sync is therefore sound if the journal still works afterwards.
package osfs

import "github.com/cockroachdb/pebble/v2/vfs"

// Default replaces vfs.Default.
var Default vfs.FS = &fs{vfs.Default}

type fs struct{ vfs.FS }

func (fs *fs) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return wrap(fs.FS.Create(name, c))
}

func (fs *fs) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	return wrap(fs.FS.Open(name, opts...))
}

func (fs *fs) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return wrap(fs.FS.OpenReadWrite(name, c, opts...))
}

func (fs *fs) OpenDir(name string) (vfs.File, error) { return wrap(fs.FS.OpenDir(name)) }

func (fs *fs) ReuseForWrite(old, name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return wrap(fs.FS.ReuseForWrite(old, name, c))
}

// Unwrap lets vfs.Root find the underlying file system.
func (fs *fs) Unwrap() vfs.FS { return fs.FS }
