package osfs

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"
)

// absentAttribute is an extended attribute that no file has.
const absentAttribute = "user.kafka-gateway.absent"

// wrap takes the results of opening a file. If the file is on ext4, it makes each sync also check that the journal
// still works. The package comment says why.
//
// It leaves out read-only mounts, on which the check would always fail. The parent of the data
// directory can be on one. If ext4 has made itself read-only after an error, fsync reports that.
func wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	var stat unix.Statfs_t
	fd := int(f.Fd()) // #nosec G115 -- a file descriptor
	if unix.Fstatfs(fd, &stat) != nil || !writableExt4(&stat) {
		return f, nil
	}
	return ext4File{f, func() error { return unix.Fremovexattr(fd, absentAttribute) }}, nil
}

func writableExt4(stat *unix.Statfs_t) bool {
	return stat.Type == unix.EXT4_SUPER_MAGIC && stat.Flags&unix.ST_RDONLY == 0
}

type ext4File struct {
	vfs.File
	removeAttribute func() error
}

func (f ext4File) Sync() error     { return f.confirm(f.File.Sync()) }
func (f ext4File) SyncData() error { return f.confirm(f.File.SyncData()) }

// confirm takes the result of a sync, and turns a success into an error if the journal has aborted.
// To remove an attribute, ext4 first joins a journal transaction, and only then finds that there is
// nothing to remove. So the call changes no file, and needs no second commit. It does rule out a fast
// commit of that transaction: a file system with the feature fast_commit makes full commits instead,
// with about half as many writes again.
func (f ext4File) confirm(synced error) error {
	if synced != nil {
		return synced
	}
	if err := f.removeAttribute(); errors.Is(err, unix.EROFS) || errors.Is(err, unix.EIO) {
		return fmt.Errorf("the ext4 journal has failed: %w", err)
	}
	return nil
}
