package kv

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv/pebblefile"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

var errEmpty = errors.New("store is empty")

// Opener opens the metadata store of a data directory. That is a Pebble database, which holds
// everything but the records. Opener returns an error if opening it would lose data.
type Opener struct {
	Dir    *volume.Dir
	BootID func() string
	Access Access // WriteUnsynced, WriteSynced or Volatile
}

// Open checks the metadata, and then opens or creates it.
func (o Opener) Open() (*DB, error) {
	dir := o.Dir.Join(volume.MetaDir)
	gap, err := o.Check(dir)
	if err != nil {
		return nil, o.Dir.Unreadable(err)
	}
	if gap != nil {
		if err := o.keepTornLog(dir, gap); err != nil {
			return nil, o.Dir.Unusable(err)
		}
	}
	// On a full disk, free the space that Pebble has preallocated, so that it can open.
	o.Dir.Space.ReclaimLogs(dir)

	// If the disk fills up, the metadata store deletes the ballast file, which reserves space for it.
	m, err := Open(dir, o.Dir.FS, o.Access, o.Dir.Log, o.Dir.Space.DeleteBallastFile)
	if err != nil {
		return nil, o.Dir.Unreadable(err)
	}
	if err := o.Dir.Hold(volume.MetaDir); err != nil {
		m.Abandon()
		return nil, err
	}
	if err := o.initialize(m); err != nil {
		m.Abandon()
		return nil, err
	}
	return m, nil
}

// initialize writes the layout version to a new store. It
// does nothing for an existing store, whose version Check has already checked.
func (o Opener) initialize(m *DB) error {
	if v, err := m.Get(schema.PlainKey(schema.KeyFormat)); err != nil {
		return o.Dir.Unreadable(err)
	} else if v != nil {
		return nil
	}
	// The image keeps its store in the folder data of its volume. If that volume is now mounted at storage.dir itself,
	// its store is one level down.
	if o.Dir.FS.Exists(o.Dir.Join("data", volume.MetaDir)) {
		o.Dir.Log.Warn("creating an empty store, although a folder in storage.dir already has one; to serve that, set storage.dir to the folder",
			zap.String("folder", o.Dir.Join("data")))
	}
	// The directories themselves must survive a power failure.
	err := o.Dir.FS.SyncDir(o.Dir.Join(".."))
	if parentNeedsNoSync(err) {
		err = nil
	}
	err = errors.Join(err, o.Dir.FS.SyncDir(o.Dir.Path))
	if err == nil {
		err = m.Set(schema.PlainKey(schema.KeyFormat), schema.Layout(), Durable)
	}
	if err != nil {
		return o.Dir.Unusable(err)
	}
	return nil
}

// parentNeedsNoSync reports whether a failed sync of the directory above the store is harmless. A sync needs the
// permission to read, which the store otherwise does not. The parent of a mount point may also be on a file system that
// is read-only or has no syncs, such as squashfs.
func parentNeedsNoSync(err error) bool {
	return errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EROFS) || errors.Is(err, errors.ErrUnsupported)
}

// Check returns an error if the metadata is damaged, lost or in a newer format. It changes
// nothing, whereas opening Pebble would drop what it cannot read and delete the files.
//
// A gap is a range of invalid bytes in Pebble's write-ahead log that is followed by valid ones. If
// a power failure can explain the gap, Check returns it without an error.
func (o Opener) Check(dir string) (*pebblefile.Gap, error) {
	topics, err := o.Dir.ListTopics()
	if err != nil {
		return nil, err
	}
	names, err := o.Dir.FS.List(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && len(topics) > 0:
		return nil, fmt.Errorf("directory is missing, but segment files of %d topics exist", len(topics))
	case missing:
		return nil, o.Dir.MayCreate()
	case err != nil:
		return nil, err
	}
	gap, err := o.inspect(o.Dir.FS, dir)
	switch {
	case !errors.Is(err, errEmpty):
		return gap, err
	case len(topics) > 0:
		return nil, fmt.Errorf("%w, but segment files of %d topics exist", err, len(topics))
	case slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".sst") }):
		return nil, fmt.Errorf("%w, but it has table files", err)
	}
	return nil, o.Dir.MayCreate() // its creation was interrupted
}

// inspect makes the checks of Check on a directory that exists. It returns errEmpty if no
// database has been initialized there.
func (o Opener) inspect(files *volume.FS, dir string) (_ *pebblefile.Gap, err error) {
	if err := checkPebbleFormat(files, dir); err != nil {
		return nil, err
	}
	findings, err := pebblefile.Inspect(files, dir)
	if err != nil {
		return nil, err
	}
	db, err := pebble.Peek(dir, files)
	if err != nil {
		return nil, err
	}
	if !db.Exists {
		return nil, errEmpty
	}
	m, err := Open(dir, files, ReadOnly, o.Dir.Log, o.Dir.Space.DeleteBallastFile)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	last, err := m.LastProcess()
	if err != nil {
		return nil, err
	}
	if gap := findings.Gap; gap != nil {
		// Only a lost write is a harmless cause of a gap. The previous process has lost none if the page cache has kept
		// all that it wrote, or if it shut down cleanly.
		cacheKeptAll := last.InBoot(o.BootID()) && !o.Dir.Health.CacheDistrusted()
		if cacheKeptAll || closedCleanly(gap) {
			return nil, gap.Err()
		}
	}
	if err := m.checkFormats(); err != nil {
		return nil, err
	}
	if findings.NoLog && !last.Clean && o.Access != Volatile { // a volatile store writes no log
		return nil, errors.New("its write-ahead log is missing")
	}
	return findings.Gap, nil
}

// closedCleanly reports whether the log records a clean shutdown after a gap.
func closedCleanly(gap *pebblefile.Gap) bool {
	var last schema.Process
	return gap.Closed && json.Unmarshal(gap.Value(schema.PlainKey(schema.KeyLastProcess)), &last) == nil && last.Clean
}

// keepTornLog saves a copy of a write-ahead log with a gap in the quarantine directory, for the
// operator. Pebble is about to delete the original.
func (o Opener) keepTornLog(dir string, gap *pebblefile.Gap) error {
	kept, err := o.Dir.KeepInQuarantine(o.Dir.FS.PathJoin(dir, gap.File))
	if err == nil {
		o.Dir.Log.Warn("the metadata log was torn by a power failure: ignoring changes that had not been synced",
			zap.String("copy", kept), zap.Int("byte", gap.Offset))
	}
	return err
}

// ReadAll returns an error if the metadata in files is damaged. files is either the real file
// system or a repaired copy in memory. It makes the same checks as Store.Start, and then reads
// every key, because Start skips most of the offset index.
func (o Opener) ReadAll(files *volume.FS) error {
	dir := o.Dir.Join(volume.MetaDir)
	// inspect checks Pebble's files. Check does that too, and also detects metadata that is
	// missing or empty although there are segment files, so it needs the real file system.
	if files == o.Dir.FS {
		if _, err := o.Check(dir); err != nil {
			return err
		}
	} else if _, err := o.inspect(files, dir); err != nil {
		return err
	}
	// DryRun keeps all writes in memory.
	m, err := Open(dir, files, DryRun, o.Dir.Log, o.Dir.Space.DeleteBallastFile)
	if err != nil {
		return err
	}
	return errors.Join(m.ScanRange(nil, nil, func(_, _ []byte) error { return nil }), m.Close())
}
