package volume

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// CreateFile creates an empty file, which replaces any other of that name.
func (v *FS) CreateFile(name string) (File, error) {
	return v.Create(name, vfs.WriteCategoryUnspecified)
}

// OpenFile opens a file for reading and writing, and creates it if it is missing.
func (v *FS) OpenFile(name string) (File, error) {
	return v.OpenReadWrite(name, vfs.WriteCategoryUnspecified)
}

// syncStep is the number of bytes after which writeback of a new file is
// started, so that a client's fsync never waits behind a whole segment.
const syncStep = 1 << 20

// CreateLargeFile is CreateFile for a file that is written from start to end, and synced only then.
func (v *FS) CreateLargeFile(name string) (File, error) {
	file, err := v.CreateFile(name)
	if err != nil {
		return nil, err
	}
	return vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: syncStep}), nil
}

// WriteFile creates a file and syncs it.
func (v *FS) WriteFile(name string, data []byte) error {
	f, err := v.CreateFile(name)
	if err != nil {
		return err
	}
	if _, err = f.Write(data); err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// SetModTime sets the time of a file's last change, if the file is the operating system's.
func (v *FS) SetModTime(name string, modified time.Time) error {
	if !v.IsOS() {
		return nil
	}
	return os.Chtimes(name, time.Time{}, modified)
}

// SyncDir makes the names in a directory durable.
func (v *FS) SyncDir(dir string) error {
	d, err := v.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("open %s: %w", dir, err)
	}
	return errors.Join(d.Sync(), d.Close())
}

// SyncTopicDir syncs a topic's directory and its parent, so that the names of
// its files survive a power failure.
func (v *FS) SyncTopicDir(dir string) error {
	return errors.Join(v.SyncDir(dir), v.SyncDir(v.PathDir(dir)))
}

// Exists reports whether a path certainly exists.
func (v *FS) Exists(path string) bool {
	_, err := v.Stat(path)
	return err == nil
}

// UnusedName returns the path, with a number appended if it exists.
func (v *FS) UnusedName(path string) string {
	name := path
	for n := 2; v.Exists(name); n++ {
		name = fmt.Sprintf("%s.%d", path, n)
	}
	return name
}

// CopyDir copies the files of a directory and syncs them.
func CopyDir(from *FS, source string, to *FS, target string) error {
	names, err := from.List(source)
	if err == nil {
		err = to.MkdirAll(target, DirMode)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := vfs.CopyAcrossFS(from, from.PathJoin(source, name), to, to.PathJoin(target, name)); err != nil {
			return err
		}
	}
	return errors.Join(to.SyncDir(target), to.SyncDir(to.PathDir(target)))
}
