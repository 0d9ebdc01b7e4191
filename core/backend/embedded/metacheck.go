package embedded

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/pebblefile"
)

var errEmpty = errors.New("store is empty")

// metaOpener opens the metadata store of a data directory. That is a Pebble database, which holds
// everything but the records. metaOpener returns an error if opening it would lose data.
type metaOpener struct {
	*dataDir
	bootID         func() string
	sync, volatile bool // storage.sync is on; the store is in memory and has no write-ahead log
}

// open checks the metadata, and then opens or creates it.
func (o metaOpener) open() (*meta, error) {
	dir := o.fs.PathJoin(o.path, metaDir)
	gap, err := o.checkMeta(dir)
	if err != nil {
		return nil, o.unreadable(err)
	}
	if gap != nil {
		if err := o.keepTornLog(dir, gap); err != nil {
			return nil, o.unusable(err)
		}
	}
	// On a full disk, free the space that Pebble has preallocated, so that it can open.
	o.space.reclaimLogs(dir)
	how := writeUnsynced
	switch {
	case o.volatile:
		how = volatile
	case o.sync:
		how = writeSynced
	}
	// If the disk fills up, the metadata store deletes the ballast file, which reserves space for it.
	m, err := openMeta(dir, o.fs, how, o.log, o.space.deleteBallastFile)
	if err != nil {
		return nil, o.unreadable(err)
	}
	if err := o.initialize(m); err != nil {
		m.abandon()
		return nil, err
	}
	return m, nil
}

// initialize writes the first version number of the on-disk format (formats.go) to a new store. It
// does nothing for an existing store, whose version checkMeta has already checked.
func (o metaOpener) initialize(m *meta) error {
	if v, err := m.get(plainKey(keyFormat)); err != nil {
		return o.unreadable(err)
	} else if v != nil {
		return nil
	}
	// The directories themselves must survive a power failure.
	err := errors.Join(syncDir(o.fs, o.path), syncDir(o.fs, o.fs.PathDir(o.path)))
	if err == nil {
		err = m.raiseLayout(layoutFirst)
	}
	if err != nil {
		return o.unusable(err)
	}
	return nil
}

// checkMeta returns an error if the metadata is damaged, lost or in a newer format. It changes
// nothing, whereas opening Pebble would drop what it cannot read and delete the files.
//
// A gap is a range of invalid bytes in Pebble's write-ahead log that is followed by valid ones. If
// a power failure can explain the gap, checkMeta returns it without an error.
func (o metaOpener) checkMeta(dir string) (*pebblefile.Gap, error) {
	topics, err := o.listTopics()
	if err != nil {
		return nil, err
	}
	names, err := o.fs.List(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && len(topics) > 0:
		return nil, fmt.Errorf("directory is missing, but segment files of %d topics exist", len(topics))
	case missing:
		return nil, o.mayCreate()
	case err != nil:
		return nil, err
	}
	gap, err := o.inspectMeta(o.fs, dir)
	switch {
	case !errors.Is(err, errEmpty):
		return gap, err
	case len(topics) > 0:
		return nil, fmt.Errorf("%w, but segment files of %d topics exist", err, len(topics))
	case slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".sst") }):
		return nil, fmt.Errorf("%w, but it has table files", err)
	}
	return nil, o.mayCreate() // its creation was interrupted
}

// inspectMeta makes the checks of checkMeta on a directory that exists. It returns errEmpty if no
// database has been initialized there.
func (o metaOpener) inspectMeta(files vfs.FS, dir string) (_ *pebblefile.Gap, err error) {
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
	m, err := openMeta(dir, files, readOnly, o.log, o.space.deleteBallastFile)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	last, err := m.lastProcess()
	if err != nil {
		return nil, err
	}
	// last describes the previous process. If the page cache has kept all that it wrote, or if it
	// shut down cleanly, no lost write can have caused the gap.
	if gap := findings.Gap; gap != nil && (last.inBoot(o.bootID()) && !o.volume.cacheDistrusted() || closedCleanly(gap)) {
		return nil, gap.Err()
	}
	if err := m.checkFormats(); err != nil {
		return nil, err
	}
	if findings.NoLog && !last.Clean && !o.volatile {
		return nil, errors.New("its write-ahead log is missing")
	}
	return findings.Gap, nil
}

// closedCleanly reports whether the log records a clean shutdown after a gap.
func closedCleanly(gap *pebblefile.Gap) bool {
	var last processRecord
	return gap.Closed && json.Unmarshal(gap.Value(plainKey(keyLastProcess)), &last) == nil && last.Clean
}

// keepTornLog saves a copy of a write-ahead log with a gap in the quarantine directory, for the
// operator. Pebble is about to delete the original.
func (o metaOpener) keepTornLog(dir string, gap *pebblefile.Gap) error {
	kept, err := o.keepInQuarantine(o.fs.PathJoin(dir, gap.File))
	if err == nil {
		o.log.Warn("the metadata log was torn by a power failure: ignoring changes that had not been synced",
			zap.String("copy", kept), zap.Int("byte", gap.Offset))
	}
	return err
}
