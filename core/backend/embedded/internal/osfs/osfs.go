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
//
// A path can come to name another directory, when a volume is mounted over it or a backup is put in its
// place. Dir therefore reaches files through a descriptor of their directory. It does not use os.Root,
// which refuses symbolic links that lead outside, as those to a second disk do.
package osfs

import (
	"errors"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Default replaces vfs.Default.
var Default vfs.FS = &fs{vfs.Default}

// ErrReplaced says that a path no longer names the file that was opened through it.
var ErrReplaced = errors.New("is no longer the one that the gateway has opened")

// Dir is a file system whose paths always lead into the directory that Open has opened, even if that is later renamed
// or mounted over. Once one of its lock files has been removed or replaced, another process may own the directory.
// Dir then refuses to create, rename or remove files, and to open them for writing.
type Dir interface {
	vfs.FS
	io.Closer
	// Hold keeps a subdirectory open, so that its paths stay in it too. It may be a symbolic link or a mount point.
	// If the process runs as root, new files get the owner of the first subdirectory that was held.
	Hold(path string) error
	// Check returns ErrReplaced or fs.ErrNotExist if the directory, a held subdirectory or a lock file is no longer
	// at its path.
	Check() error
	// SyncTrees makes directories durable, with all that they contain and the directories above them.
	SyncTrees(paths ...string) error
	// Inaccessible returns the files at or below the paths that the owner cannot use, and that owner.
	Inaccessible(paths ...string) ([]string, Owner)
	// Reserved returns the space that a file takes beyond its end, or 0 if that is little or unknown.
	Reserved(path string) int64
	// Truncate is os.Truncate.
	Truncate(path string, size int64) error
}

// Owner is the user and group to whom a store belongs.
type Owner struct{ User, Group uint32 }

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
