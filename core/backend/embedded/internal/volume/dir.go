package volume

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/osfs"
)

// These are the names in the data directory.
const (
	MetaDir   = "meta"
	TopicsDir = "topics"
	ProbeFile = "PROBE"
	lockFile  = "LOCK"
	// RestoreDir has the metadata of an unfinished restore.
	RestoreDir = "meta.restoring"
	// sharedLogDir is in TopicsDir, so that every copy of the segments has the log that belongs to them.
	sharedLogDir = "wal"
)

const probeSize = 256 << 10

// DirMode is the mode of new directories. The store holds credentials and
// records, which other users of the machine must not read.
const DirMode = 0o700

// Dir is the data directory: its lock, its free space, and its quarantine, the subdirectory in
// which damaged files are preserved. It stays in use when the store reopens itself after a disk
// error.
type Dir struct {
	FS   *FS
	Name string // Config.Dir, for messages
	Path string // name as a normalized path
	Log  *zap.Logger
	// MustExist forbids the creation of a store.
	MustExist bool
	// ReadOnly makes Acquire create nothing, and share the lock with other read-only processes.
	ReadOnly bool
	// Restoring makes Acquire accept a directory with an unfinished restore.
	Restoring bool

	lock       io.Closer
	held       osfs.Dir // nil before Acquire, and on a custom file system
	Space      *Space
	Keeper     *Keeper
	Health     *Health
	Quarantine Quarantine

	// problems collects what recovery finds for the offline tools Verify and Repair. It is nil in a
	// running gateway.
	problems *problemList
	// SharedLogDamaged is set if one of those problems is damage to the shared write-ahead log.
	SharedLogDamaged bool
}

// New returns the directory with a name, which it does not touch until Acquire.
func New(on vfs.FS, name string, log *zap.Logger, now time.Time) *Dir {
	files := NewFS(on)
	path := files.PathJoin(name)
	keeper := &Keeper{fs: files}
	return &Dir{
		FS: files, Name: name, Path: path, Log: log, Keeper: keeper,
		Space: newSpace(files, path, log, keeper), Quarantine: newQuarantine(files, path, now),
		Health: &Health{fs: files, dir: path, log: log, lastHeartbeat: time.Now()},
	}
}

// Join returns a path in the directory.
func (d *Dir) Join(names ...string) string {
	return d.FS.PathJoin(append([]string{d.Path}, names...)...)
}

// TopicPath returns the directory of a topic's segment files.
func (d *Dir) TopicPath(id uuid.UUID) string { return d.Join(TopicsDir, id.String()) }

// SharedLogPath returns the directory of the shared write-ahead log.
func (d *Dir) SharedLogPath() string { return d.Join(TopicsDir, sharedLogDir) }

// Vacant reports whether the directory certainly has no part of a store.
func (d *Dir) Vacant() bool {
	for _, name := range []string{MetaDir, TopicsDir} {
		if _, err := d.FS.Stat(d.Join(name)); !errors.Is(err, fs.ErrNotExist) {
			return false
		}
	}
	return true
}

// ListTopics returns the names in TopicsDir that should be the directories of topics.
func (d *Dir) ListTopics() ([]string, error) {
	names, err := d.FS.List(d.Join(TopicsDir))
	if d.ReadOnly && errors.Is(err, fs.ErrNotExist) { // any other Acquire creates it
		return nil, nil
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == sharedLogDir }), err
}

// MayCreate returns an error if a directory that has no store must not get one.
func (d *Dir) MayCreate() error {
	if !d.MustExist {
		return nil
	}
	return fmt.Errorf("storage.dir %s %w, and storage.must_exist is set: mount its volume; to start a new, empty cluster instead, run kafka-gateway storage init",
		d.Name, ErrNoStore)
}

// Probe tests whether the data directory accepts a write.
func (d *Dir) Probe() error {
	if _, err := d.FS.Stat(d.Join(lockFile)); err != nil {
		return err
	}
	name := d.Join(ProbeFile)
	err := errors.Join(d.FS.WriteFile(name, make([]byte, probeSize)), d.FS.Remove(name))
	if vfs.IsNoSpaceError(err) {
		// The ballast file reserves disk space for emergencies. Free that for the next probe.
		d.Space.DeleteBallastFile()
	}
	return err
}

// Describe returns the directory's path and disk usage, for DescribeLogDirs. Unknown sizes are -1.
func (d *Dir) Describe() backend.LogDir {
	dir := backend.LogDir{Path: d.absolutePath(), Total: -1, Usable: -1}
	if _, memory := d.FS.Unwrap().(*vfs.MemFS); memory || d.Space.InMemory() {
		dir.Path = "memory"
	}
	if usage, err := d.FS.GetDiskUsage(d.Path); err == nil {
		dir.Total, dir.Usable = int64(usage.TotalBytes), int64(usage.AvailBytes)
	}
	return dir
}

func (d *Dir) absolutePath() string {
	if abs, err := filepath.Abs(d.Path); err == nil {
		return abs
	}
	return d.Path
}

// KeepInQuarantine preserves a copy of a file in the quarantine, and returns the copy's path. If
// the disk is full, it deletes the ballast file, which reserves space for emergencies, and tries
// again.
func (d *Dir) KeepInQuarantine(path string) (string, error) {
	kept, err := d.Quarantine.Keep(path)
	if vfs.IsNoSpaceError(err) {
		// Retry even if the ballast file is already gone: another partition's recovery may have
		// just deleted it.
		d.Space.DeleteBallastFile()
		return d.Quarantine.Keep(path)
	}
	return kept, err
}
