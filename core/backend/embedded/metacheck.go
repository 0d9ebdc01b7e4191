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

// checkMeta returns an error if the metadata is damaged, lost or in a newer format.
// It changes nothing, whereas Pebble would drop what it cannot read and delete the
// files. A gap that it returns is one that a power failure explains.
func (s *Store) checkMeta(dir string) (*pebblefile.Gap, error) {
	topics, err := s.fs.List(s.fs.PathJoin(s.dir, topicsDir))
	if err != nil {
		return nil, err
	}
	names, err := s.fs.List(dir)
	missing := errors.Is(err, fs.ErrNotExist)
	switch {
	case missing && len(topics) > 0:
		return nil, fmt.Errorf("directory is missing, but segment files of %d topics exist", len(topics))
	case missing:
		return nil, nil
	case err != nil:
		return nil, err
	}
	gap, err := s.inspectMeta(s.fs, dir)
	switch {
	case !errors.Is(err, errEmpty):
		return gap, err
	case len(topics) > 0:
		return nil, fmt.Errorf("%w, but segment files of %d topics exist", err, len(topics))
	case slices.ContainsFunc(names, func(name string) bool { return strings.HasSuffix(name, ".sst") }):
		return nil, fmt.Errorf("%w, but it has table files", err)
	}
	return nil, nil // its creation was interrupted
}

func (s *Store) inspectMeta(files vfs.FS, dir string) (_ *pebblefile.Gap, err error) {
	if err := checkPebbleFormat(files, dir); err != nil {
		return nil, err
	}
	findings, err := pebblefile.Inspect(files, dir)
	if err != nil {
		return nil, err
	}
	found, err := pebble.Peek(dir, files)
	if err != nil {
		return nil, err
	}
	if !found.Exists {
		return nil, errEmpty
	}
	m, err := openMeta(dir, files, readOnly, s.log, s.space.releaseBallast)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	last, err := m.lastRun()
	if err != nil {
		return nil, err
	}
	if gap := findings.Gap; gap != nil && (s.sameBoot(last) || closedCleanly(gap)) {
		return nil, gap.Err()
	}
	if err := m.checkFormats(); err != nil {
		return nil, err
	}
	if findings.NoLog && !last.Clean && !s.opts.Volatile {
		return nil, errors.New("its write-ahead log is missing")
	}
	return findings.Gap, nil
}

// sameBoot reports whether the operating system has run on since a run of the
// store, so that every byte written to a file is still in it.
func (s *Store) sameBoot(last run) bool { return last.Boot != "" && last.Boot == s.opts.BootID() }

// closedCleanly reports whether the log goes on behind a gap to a clean shutdown.
func closedCleanly(gap *pebblefile.Gap) bool {
	var last run
	return gap.Closed && json.Unmarshal(gap.Value(plainKey(keyRun)), &last) == nil && last.Clean
}

// keepTornLog keeps a write-ahead log with a gap, which Pebble is about to delete.
func (s *Store) keepTornLog(dir string, gap *pebblefile.Gap) error {
	kept, err := s.keepInQuarantine(s.fs.PathJoin(dir, gap.File))
	if err == nil {
		s.log.Warn("the metadata log was torn by a power failure: ignoring changes that had not been synced",
			zap.String("copy", kept), zap.Int("byte", gap.Offset))
	}
	return err
}
