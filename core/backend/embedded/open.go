package embedded

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/common/format"
)

const (
	metaDir   = "meta"
	topicsDir = "topics"
	lockFile  = "LOCK"
)

// run is how an owner left the store, or that it has not left it yet.
type run struct {
	Boot  string `json:"boot"`  // run of the operating system
	Clean bool   `json:"clean"` // everything was on the disk
}

// open does what Start promises.
func (s *Store) open(ctx context.Context) error {
	if err := s.takeDir(); err != nil {
		return err
	}
	if err := s.recoverState(ctx); err != nil {
		return err
	}
	// On a full disk the store starts for reading, and supervise reopens it.
	if err := s.meta.failure(); err != nil && !vfs.IsNoSpaceError(err) {
		return s.refusal(err)
	}
	return nil
}

// recoverState opens the metadata and brings the partitions to the state of their
// files. If the metadata cannot be written, it does so in memory only.
func (s *Store) recoverState(ctx context.Context) error {
	s.files = &files{fs: s.fs, limit: s.cfg.OpenFiles, ranges: &s.ranges}
	if err := s.openMeta(); err != nil {
		return err
	}
	return s.loadAll(ctx)
}

// loadAll is the part of recoverState that follows opening the metadata.
func (s *Store) loadAll(ctx context.Context) error {
	s.meta.recovering.Store(true)
	defer s.meta.recovering.Store(false)
	last, err := s.meta.lastRun()
	if err != nil {
		return s.unreadable(err)
	}
	if err := errors.Join(s.loadCluster(), s.loadDefaults(), s.loadTopics()); err != nil {
		return s.unreadable(err)
	}
	if err := s.load(ctx, last); err != nil {
		return s.unreadable(err)
	}
	if err := s.beginEpoch(); err != nil {
		return s.unreadable(err)
	}
	if s.unrecovered {
		return s.noteRun(run{})
	}
	return s.noteRun(run{Boot: s.opts.BootID()})
}

// dirMode is the mode of directories that are made: the store holds the credentials of
// users and everybody's records, which are nobody else's on this machine.
const dirMode = 0o700

// takeDir makes the data directory and locks it.
func (s *Store) takeDir() error {
	if err := s.fs.MkdirAll(s.fs.PathJoin(s.dir, topicsDir), dirMode); err != nil {
		return s.refusal(err)
	}
	lock, err := s.fs.Lock(s.fs.PathJoin(s.dir, lockFile))
	if err == nil {
		s.lock = lock
		return nil
	}
	var errno syscall.Errno
	taken := !errors.As(err, &errno) || errno == syscall.EAGAIN || errno == syscall.EACCES
	if errors.As(err, new(*fs.PathError)) || !taken {
		return s.refusal(err)
	}
	return fmt.Errorf("storage.dir %s is in use by another gateway: stop it, or give this one a directory of its own", s.cfg.Dir)
}

// refusal is the error of a directory that cannot be used.
func (s *Store) refusal(err error) error {
	what := "check the disk, or choose another directory"
	switch {
	case errors.Is(err, fs.ErrPermission):
		what = "give the gateway's user read and write permission on the directory, or choose another directory"
	case vfs.IsNoSpaceError(err):
		what = "free some space on the disk"
	case errors.Is(err, syscall.ENOTDIR), errors.Is(err, fs.ErrExist):
		what = "the path is not a directory; choose another"
	}
	return fmt.Errorf("storage.dir %s cannot be used: %w: %s", s.cfg.Dir, err, what)
}

// unreadable is the error of a metadata store that is damaged or in a newer format.
func (s *Store) unreadable(err error) error {
	if errors.Is(err, fs.ErrPermission) || vfs.IsNoSpaceError(err) {
		return s.refusal(err)
	}
	err = oneLine{err}
	if errors.Is(err, format.ErrNewer) {
		return fmt.Errorf("storage.dir %s: %w; nothing has been changed", s.cfg.Dir, err)
	}
	return fmt.Errorf("the metadata store %s cannot be read: %w: restore %s from a backup, or run kafka-gateway storage repair; nothing has been changed",
		s.fs.PathJoin(s.dir, metaDir), err, s.cfg.Dir)
}

// oneLine is an error without line breaks in its text.
type oneLine struct{ error }

func (e oneLine) Error() string { return strings.Join(strings.Fields(e.error.Error()), " ") }
func (e oneLine) Unwrap() error { return e.error }

// cause is the log field of an error. zap.Error would print the stacks that
// pebble's errors carry.
func cause(err error) zap.Field { return zap.String("error", oneLine{err}.Error()) }

func (s *Store) openMeta() error {
	dir := s.fs.PathJoin(s.dir, metaDir)
	gap, err := s.checkMeta(dir)
	if err != nil {
		return s.unreadable(err)
	}
	if gap != nil {
		if err := s.keepTornLog(dir, gap); err != nil {
			return s.refusal(err)
		}
	}
	s.space.reclaimLogs(dir)
	how := written
	switch {
	case s.opts.Volatile:
		how = volatile
	case s.cfg.Sync:
		how = synced
	}
	m, err := openMeta(dir, s.fs, how, s.log, s.space.releaseBallast)
	if err != nil {
		return s.unreadable(err)
	}
	s.meta = m
	v, err := m.get(plainKey(keyFormat))
	if err != nil {
		return s.unreadable(err)
	}
	if v == nil {
		// The directories themselves must outlive a loss of power.
		err := errors.Join(syncDir(s.fs, s.dir), syncDir(s.fs, s.fs.PathDir(s.dir)))
		if err == nil {
			err = m.raiseLayout(layoutFirst)
		}
		if err != nil {
			return s.refusal(err)
		}
		return nil
	}
	if err := checkLayout(v); err != nil {
		return s.unreadable(err)
	}
	return nil
}

func (m *meta) lastRun() (r run, err error) {
	v, err := m.get(plainKey(keyRun))
	if err == nil && v != nil {
		err = json.Unmarshal(v, &r)
	}
	return r, err
}

func (r run) encode() []byte {
	b, _ := json.Marshal(r) // a string and a bool
	return b
}

func (s *Store) noteRun(r run) error { return s.meta.set(plainKey(keyRun), r.encode(), durable) }
