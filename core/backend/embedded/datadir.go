package embedded

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"sync/atomic"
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

// dirMode is the mode of new directories. The store holds credentials and
// records, which other users of the machine must not read.
const dirMode = 0o700

// dataDir is the data directory: its lock, its free space, and its quarantine, the subdirectory in
// which damaged files are preserved. It stays in use when the store reopens itself after a disk
// error.
type dataDir struct {
	fs   vfs.FS
	name string // Config.Dir, for messages
	path string // name as a normalized path
	log  *zap.Logger
	// mustExist forbids the creation of a store.
	mustExist bool

	lock       io.Closer
	space      *space
	volume     *volume
	quarantine quarantine
	// sharedLogFailure is the last error of the shared write-ahead log, or nil.
	sharedLogFailure atomic.Pointer[sharedLogFailure]
	// problems collects what recovery finds for the offline tools Verify and Repair. It is nil in a
	// running gateway.
	problems *problemList
	// sharedLogDamaged is set if one of them is damage to the shared write-ahead log.
	sharedLogDamaged bool
}

func newDataDir(files vfs.FS, cfg Config, log *zap.Logger, now time.Time) *dataDir {
	path := files.PathJoin(cfg.Dir)
	return &dataDir{
		fs: files, name: cfg.Dir, path: path, log: log, mustExist: cfg.MustExist,
		space: &space{fs: files, dir: path, log: log}, quarantine: newQuarantine(files, path, now),
		volume: &volume{fs: files, dir: path, log: log, lastHeartbeat: time.Now()},
	}
}

// errNoStore is wrapped in a sentence that begins with the directory's name.
var errNoStore = errors.New("contains no store")

// vacant reports whether the directory certainly has no part of a store.
func (d *dataDir) vacant() bool {
	for _, name := range []string{metaDir, topicsDir} {
		if _, err := d.fs.Stat(d.fs.PathJoin(d.path, name)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return true
}

// listTopics returns the names in topicsDir that should be the directories of topics.
func (d *dataDir) listTopics() ([]string, error) {
	names, err := d.fs.List(d.fs.PathJoin(d.path, topicsDir))
	return slices.DeleteFunc(names, func(name string) bool { return name == sharedLogDir }), err
}

// mayCreate returns an error if a directory that has no store must not get one.
func (d *dataDir) mayCreate() error {
	if !d.mustExist {
		return nil
	}
	return fmt.Errorf("storage.dir %s %w, and storage.must_exist is set: mount its volume; to start a new, empty cluster instead, run kafka-gateway storage init",
		d.name, errNoStore)
}

// acquire creates the data directory and locks it. If the store must exist, it writes nothing to
// an empty mount point.
func (d *dataDir) acquire() error {
	if err := d.mayCreate(); err != nil && d.vacant() {
		return err
	}
	if err := d.fs.MkdirAll(d.fs.PathJoin(d.path, topicsDir), dirMode); err != nil {
		return d.unusable(err)
	}
	lock, err := d.fs.Lock(d.fs.PathJoin(d.path, lockFile))
	if err == nil {
		d.lock = lock
		return nil
	}
	var errno syscall.Errno
	// EAGAIN and EACCES mean that another process has the lock. An error without an errno means
	// that this process has it.
	alreadyLocked := !errors.As(err, &errno) || errno == syscall.EAGAIN || errno == syscall.EACCES
	if errors.As(err, new(*fs.PathError)) || !alreadyLocked {
		return d.unusable(err)
	}
	return fmt.Errorf("storage.dir %s is in use by another gateway: stop it, or give this one a directory of its own", d.name)
}

// unusable wraps an error that makes the directory unusable, and adds advice.
func (d *dataDir) unusable(err error) error {
	advice := "check the disk, or choose another directory"
	switch {
	case errors.Is(err, fs.ErrPermission):
		advice = "give the gateway's user read and write permission on the directory, or choose another directory"
	case vfs.IsNoSpaceError(err):
		advice = "free some space on the disk"
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, fs.ErrExist):
		advice = "the path is not a directory; choose another"
	}
	return fmt.Errorf("storage.dir %s cannot be used: %w: %s", d.name, err, advice)
}

// unreadable wraps an error from a metadata store that is damaged or in a newer
// format, and adds advice.
func (d *dataDir) unreadable(err error) error {
	if errors.Is(err, errNoStore) {
		return err
	}
	if errors.Is(err, fs.ErrPermission) || vfs.IsNoSpaceError(err) {
		return d.unusable(err)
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
		// The ballast file reserves disk space for emergencies. Free that for the next probe.
		d.space.deleteBallastFile()
	}
	return err
}

// describe returns the directory's path and disk usage, for DescribeLogDirs. Unknown sizes are -1.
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

// keepInQuarantine preserves a copy of a file in the quarantine, and returns the copy's path. If
// the disk is full, it deletes the ballast file, which reserves space for emergencies, and tries
// again.
func (d *dataDir) keepInQuarantine(path string) (string, error) {
	kept, err := d.quarantine.keep(path)
	if vfs.IsNoSpaceError(err) {
		// Retry even if the ballast file is already gone: another partition's recovery may have
		// just deleted it.
		d.space.deleteBallastFile()
		return d.quarantine.keep(path)
	}
	return kept, err
}

// report records a problem for the report of Verify or Repair. It does nothing in a running
// gateway.
func (d *dataDir) report(p Problem) {
	if d.problems == nil {
		return
	}
	d.problems.mu.Lock()
	defer d.problems.mu.Unlock()
	d.problems.all = append(d.problems.all, p)
}

// reportStray logs and reports a file or directory that is not part of the store. It
// is left in place.
func (d *dataDir) reportStray(path, message string) {
	d.log.Warn(message, zap.String("path", path))
	d.report(Problem{Path: path, Description: "it is not part of any topic's log", Action: "move it to " + quarantineDir, stray: true})
}

// syncTopicDir syncs a topic's directory and its parent, so that the names of
// its files survive a power failure.
func syncTopicDir(files vfs.FS, dir string) error {
	return errors.Join(syncDir(files, dir), syncDir(files, files.PathDir(dir)))
}
