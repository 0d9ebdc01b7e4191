package embedded

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// quarantineDir is the subdirectory of the data directory in which recovery and Repair keep damaged
// files. The store never reads or deletes it.
const quarantineDir = "quarantine"

// quarantine preserves damaged files for the operator. Each run of the gateway or of Repair uses
// its own subdirectory of quarantineDir, named after its start time. Files keep their paths
// relative to the data directory.
type quarantine struct {
	fs   vfs.FS
	root string // the data directory
	dir  string // this run's subdirectory
}

func newQuarantine(files vfs.FS, root string, now time.Time) quarantine {
	return quarantine{files, root, files.PathJoin(root, quarantineDir, now.UTC().Format("2006-01-02T15-04-05"))}
}

// keep links or copies a file into the quarantine before the file is replaced or deleted. It
// returns the path of the copy.
func (q quarantine) keep(path string) (string, error) {
	return q.put(path, q.linkOrCopy)
}

// linkOrCopy differs from vfs.LinkOrCopy in two ways. It also copies after EPERM, which
// file systems without hard links return, and it leaves no partial copy to fill the disk.
func (q quarantine) linkOrCopy(from, to string) error {
	err := q.fs.Link(from, to)
	if err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	if err = vfs.Copy(q.fs, from, to); err != nil {
		_ = q.fs.Remove(to) // it may not have been created
	}
	return err
}

// move moves a file or directory into the quarantine.
func (q quarantine) move(path string) error {
	if _, err := q.put(path, q.fs.Rename); err != nil {
		return err
	}
	return syncDir(q.fs, q.fs.PathDir(path))
}

// put chooses an unused path in the quarantine, calls place to link, copy or rename the file to it,
// and syncs the directories above it. It returns the new path.
func (q quarantine) put(path string, place func(from, to string) error) (string, error) {
	to := unusedName(q.fs, q.fs.PathJoin(q.dir, strings.TrimPrefix(path, q.root)))
	err := q.fs.MkdirAll(q.fs.PathDir(to), dirMode)
	if err == nil {
		err = place(path, to)
	}
	for dir := to; err == nil && dir != q.root && dir != q.fs.PathDir(dir); {
		dir = q.fs.PathDir(dir)
		err = syncDir(q.fs, dir)
	}
	if err != nil {
		return "", fmt.Errorf("set %s aside: %w", path, err)
	}
	return to, nil
}

// unusedName returns the path, with a number appended if it exists.
func unusedName(files vfs.FS, path string) string {
	name := path
	for n := 2; exists(files, name); n++ {
		name = fmt.Sprintf("%s.%d", path, n)
	}
	return name
}

func exists(files vfs.FS, path string) bool {
	_, err := files.Stat(path)
	return err == nil
}
