package embedded

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/format"
)

const (
	metaDir   = "meta"
	topicsDir = "topics"
	lockFile  = "LOCK"
	probeFile = "PROBE"
	probeSize = 256 << 10
)

// dirMode is the mode of directories that are made: the store holds the credentials of
// users and everybody's records, which are nobody else's on this machine.
const dirMode = 0o700

// dataDir is the data directory: its lock, its free space, and the files that are set aside.
// It outlasts a reopening of the store.
type dataDir struct {
	fs   vfs.FS
	name string // Config.Dir, for messages
	path string // the same as the file system names it
	log  *zap.Logger

	lock       io.Closer
	space      *space
	quarantine quarantine
	// problems collects what recovery finds for Verify; otherwise it is nil.
	problems *problemList
}

func newDataDir(files vfs.FS, name string, log *zap.Logger, now time.Time) *dataDir {
	path := files.PathJoin(name)
	return &dataDir{
		fs: files, name: name, path: path, log: log,
		space: &space{fs: files, dir: path, log: log}, quarantine: newQuarantine(files, path, now),
	}
}

// take makes the data directory and locks it.
func (d *dataDir) take() error {
	if err := d.fs.MkdirAll(d.fs.PathJoin(d.path, topicsDir), dirMode); err != nil {
		return d.refusal(err)
	}
	lock, err := d.fs.Lock(d.fs.PathJoin(d.path, lockFile))
	if err == nil {
		d.lock = lock
		return nil
	}
	var errno syscall.Errno
	taken := !errors.As(err, &errno) || errno == syscall.EAGAIN || errno == syscall.EACCES
	if errors.As(err, new(*fs.PathError)) || !taken {
		return d.refusal(err)
	}
	return fmt.Errorf("storage.dir %s is in use by another gateway: stop it, or give this one a directory of its own", d.name)
}

// refusal is the error of a directory that cannot be used.
func (d *dataDir) refusal(err error) error {
	what := "check the disk, or choose another directory"
	switch {
	case errors.Is(err, fs.ErrPermission):
		what = "give the gateway's user read and write permission on the directory, or choose another directory"
	case vfs.IsNoSpaceError(err):
		what = "free some space on the disk"
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, fs.ErrExist):
		what = "the path is not a directory; choose another"
	}
	return fmt.Errorf("storage.dir %s cannot be used: %w: %s", d.name, err, what)
}

// unreadable is the error of a metadata store that is damaged or in a newer format.
func (d *dataDir) unreadable(err error) error {
	if errors.Is(err, fs.ErrPermission) || vfs.IsNoSpaceError(err) {
		return d.refusal(err)
	}
	err = oneLine{err}
	if errors.Is(err, format.ErrNewer) {
		return fmt.Errorf("storage.dir %s: %w; nothing has been changed", d.name, err)
	}
	return fmt.Errorf("the metadata store %s cannot be read: %w: restore %s from a backup, or run kafka-gateway storage repair; nothing has been changed",
		d.fs.PathJoin(d.path, metaDir), err, d.name)
}

// probe tests whether the data directory accepts a write.
func (d *dataDir) probe() error {
	if _, err := d.fs.Stat(d.fs.PathJoin(d.path, lockFile)); err != nil {
		return err
	}
	name := d.fs.PathJoin(d.path, probeFile)
	err := errors.Join(writeFile(d.fs, name, make([]byte, probeSize)), d.fs.Remove(name))
	if vfs.IsNoSpaceError(err) {
		d.space.releaseBallast() // for the next probe
	}
	return err
}

func (d *dataDir) describe() backend.LogDir {
	dir := backend.LogDir{Path: d.path, Total: -1, Usable: -1}
	if _, memory := d.fs.(*vfs.MemFS); memory {
		dir.Path = "memory"
	} else if abs, err := filepath.Abs(d.path); err == nil {
		dir.Path = abs
	}
	if usage, err := d.fs.GetDiskUsage(d.path); err == nil {
		dir.Total, dir.Usable = int64(usage.TotalBytes), int64(usage.AvailBytes)
	}
	return dir
}

// keepInQuarantine is quarantine.keep for recovery, which may use the space of ballastFile.
func (d *dataDir) keepInQuarantine(path string) (string, error) {
	kept, err := d.quarantine.keep(path)
	if vfs.IsNoSpaceError(err) {
		d.space.releaseBallast() // the recovery of another partition may have done so just now
		return d.quarantine.keep(path)
	}
	return kept, err
}

func (d *dataDir) report(p Problem) {
	if d.problems == nil {
		return
	}
	d.problems.mu.Lock()
	defer d.problems.mu.Unlock()
	d.problems.all = append(d.problems.all, p)
}

// stray notes a file or directory that the store leaves alone.
func (d *dataDir) stray(path, message string) {
	d.log.Warn(message, zap.String("path", path))
	d.report(Problem{Path: path, Description: "it is not part of any topic's log", Action: "move it to " + quarantineDir, stray: true})
}

// syncTopicDir makes the names of a topic's files outlive a loss of power.
func syncTopicDir(files vfs.FS, dir string) error {
	return errors.Join(syncDir(files, dir), syncDir(files, files.PathDir(dir)))
}
