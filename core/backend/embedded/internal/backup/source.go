// Package backup copies a running store into an archive, and restores one.
//
// A backup is what kill -9 would leave at one instant. Recovery already handles that state, so neither recovery nor
// appends need to know about backups. The shared log is left out, because the segments have all of its bytes.
//
// # Invariants
//
//   - All partitions and the metadata are captured at the same instant. No order of copying can replace that,
//     because any write may depend on any other.
//   - Appends pause while that instant is captured, so capturing it does no I/O.
//   - A backup writes nothing to the volume, and postpones no deletion (volume.Keeper).
//   - If the backup holds disk space or file descriptors that the store needs, the backup fails.
//   - A restored directory gets its metadata only after the whole archive is checked and synced.
package backup

import (
	"cmp"
	"context"
	"io"
	"path"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

// Source is an open store that can be backed up.
type Source struct {
	Dir   *volume.Dir
	Meta  *kv.DB
	Admin *topics.Admin
	Now   func() time.Time
	// MaxHeld is the number of deleted files that a backup may keep open.
	MaxHeld int
}

// instant is the store's state at the moment of the backup. The list of segment files is not here, but in the
// volume.Keeper.
type instant struct {
	manifest archive.Manifest
	keys     *kv.Dump
	pause    time.Duration
}

// Write writes an archive. abort must cancel ctx, and is called if the backup has to give way to the store. Calls
// must not overlap.
func (s *Source) Write(ctx context.Context, abort context.CancelCauseFunc, to io.Writer) error {
	at, err := s.cut(abort)
	if err != nil {
		return err
	}
	defer at.keys.Close()
	defer s.Dir.Keeper.End()
	s.Dir.Log.Info("backup started", zap.Int("segments", at.manifest.Segments), zap.Duration("pause", at.pause))
	if err := s.writeArchive(ctx, at, to); err != nil {
		return cmp.Or(context.Cause(ctx), err) // an abort closes the files, and so causes other errors
	}
	return nil
}

// cut captures the store at one instant. It hands the segment files to the Keeper before any of them can be deleted.
func (s *Source) cut(abort context.CancelCauseFunc) (at instant, _ error) {
	s.Admin.Pause()
	defer s.Admin.Resume()
	if err := s.failure(); err != nil {
		return at, err
	}
	var logs []*partition.Log
	for _, t := range s.Admin.Topics.All() {
		logs = append(logs, t.Logs()...)
		at.manifest.Topics++
	}
	var dumpErr error
	files, pause, err := partition.Cut(logs, func() {
		at.manifest.Moment = s.Now().UTC()
		at.keys, dumpErr = s.Meta.Dump()
	})
	if dumpErr != nil {
		return at, dumpErr
	}
	if err != nil {
		at.keys.Close()
		return at, err
	}
	at.pause = pause
	at.manifest.Segments = len(files)
	for _, f := range files {
		at.manifest.Size += f.Size + archive.MemberOverhead
	}
	// The oldest files come first, because they are the next to be deleted.
	slices.SortStableFunc(files, func(a, b *volume.KeptFile) int { return cmp.Compare(a.Written, b.Written) })
	s.Dir.Keeper.Begin(volume.Backup{MaxHeld: s.MaxHeld, HeldMetadata: at.keys.HeldBytes, Abort: abort}, files)
	return at, nil
}

func (s *Source) writeArchive(ctx context.Context, at instant, to io.Writer) error {
	err := at.keys.Each(func(key, value []byte) error {
		const lengths = 3 // about what the archive adds
		at.manifest.Size += int64(len(key) + len(value) + lengths)
		return ctx.Err()
	})
	if err != nil {
		return err
	}
	w, err := archive.NewWriter(to, at.manifest)
	if err != nil {
		return err
	}
	if err := at.keys.Each(w.AddKey); err != nil {
		return err
	}
	at.keys.Close() // lets Pebble delete its obsolete files
	if err := s.writeSegments(w); err != nil {
		return err
	}
	// After an abort, the Keeper has left files out. After a failed sync, reads may have returned other
	// bytes than were written.
	if err := cmp.Or(ctx.Err(), s.failure()); err != nil {
		return err
	}
	return w.Finish()
}

func (s *Source) writeSegments(w *archive.Writer) error {
	for {
		f, content, err := s.Dir.Keeper.Next()
		if f == nil || err != nil {
			return err
		}
		topic := s.Dir.FS.PathBase(s.Dir.FS.PathDir(f.Path))
		name := path.Join(volume.TopicsDir, topic, s.Dir.FS.PathBase(f.Path))
		if err := w.AddSegment(archive.Segment{Name: name, Size: f.Size, Written: time.UnixMilli(f.Written)}, content); err != nil {
			return err
		}
		s.Dir.Keeper.Copied(f)
	}
}

// failure returns why the store's files cannot be trusted, or nil.
func (s *Source) failure() error {
	return cmp.Or(s.Meta.Failure(), s.Dir.Health.SyncErr(), s.Dir.Health.Err())
}
