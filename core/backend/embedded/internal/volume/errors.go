package volume

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// ErrFsync marks a failed fsync, as opposed to a failure to open the file for it.
// The kernel may have dropped the unwritten pages, so a second fsync proves nothing.
var ErrFsync = errors.New("fsync failed")

// SyncError marks an error, unless it is nil, as ErrFsync.
func SyncError(err error) error {
	if err == nil || errors.Is(err, ErrFsync) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrFsync, err)
}

// WithoutSyncMark returns err as an error that is not ErrFsync. It is for a failed sync that leaves no
// segment and no metadata in doubt.
func WithoutSyncMark(err error) error { return unmarked{err} }

type unmarked struct{ error }

func (e unmarked) Is(target error) bool { return target != ErrFsync && errors.Is(e.error, target) }

// IsNoSpace reports whether an error says that the disk is full.
func IsNoSpace(err error) bool { return vfs.IsNoSpaceError(err) }

// CheckInodes ends the advice for a full disk, because a volume without free inodes returns the same error.
const CheckInodes = "if df shows free space, check the free inodes with df -i"

// MakeRoom is the remedy for a store that has failed on a full disk, and so cannot even delete records.
const MakeRoom = "enlarge the volume, or delete quarantine/ or the files of other programs, but never topics/wal; the store then recovers by itself; " + CheckInodes

// ErrNoStore is wrapped in a sentence that begins with the directory's name.
var ErrNoStore = errors.New("contains no store")

// LostError says that storage.dir no longer names the directory that the store has locked. The store
// does not recover from that.
type LostError string

func (e LostError) Error() string { return string(e) }

// NeedsRestart marks the error for the server, which lets go of its clients.
func (LostError) NeedsRestart() {}

// IsLost reports whether an error is a LostError.
func IsLost(err error) bool { return errors.As(err, new(LostError)) }

// Unusable wraps an error that makes the directory unusable, and adds advice.
func (d *Dir) Unusable(err error) error {
	advice := "check the disk, or choose another directory"
	switch {
	case errors.Is(err, syscall.EROFS):
		advice = "mount the file system for writing, or check the kernel's log if it has become read-only"
	case errors.Is(err, fs.ErrPermission):
		advice = "give the gateway's user read and write permission on the directory, or choose another directory"
	case vfs.IsNoSpaceError(err):
		advice = "free some space on the disk; " + CheckInodes
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, fs.ErrExist):
		advice = "the path is not a directory; choose another"
	}
	return fmt.Errorf("storage.dir %s cannot be used: %w: %s", d.Name, err, advice)
}

// Unreadable wraps an error from a metadata store that is damaged or in a newer
// format, and adds advice.
func (d *Dir) Unreadable(err error) error {
	if errors.Is(err, ErrNoStore) {
		return err
	}
	if errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EROFS) || vfs.IsNoSpaceError(err) {
		return d.Unusable(err)
	}
	err = storeerr.OneLine(err)
	if errors.Is(err, format.ErrNewer) {
		return fmt.Errorf("storage.dir %s: %w; nothing has been changed", d.Name, err)
	}
	return fmt.Errorf("the metadata store %s cannot be read: %w: restore %s from a backup, or run kafka-gateway storage repair; nothing has been changed",
		d.Join(MetaDir), err, d.Name)
}

// AdviceFor returns advice for the operator about a file system error.
func AdviceFor(err error) string {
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
