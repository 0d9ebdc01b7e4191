package durability

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
)

// Replay writes the entries of earlier processes to their segments. Only a segment's file decides whether the segment
// still exists, because the metadata may show a deletion that has not reached the disk. A partition whose segment
// cannot be written or synced is offline, and keeps its entries for the next replay.
func (s *SharedLog) Replay(ctx context.Context) error {
	damaged, err := loadSharedLog(s.Dir, s.log)
	if err != nil {
		return err
	}
	for _, path := range damaged {
		if _, err := s.Dir.KeepInQuarantine(path); err != nil {
			return s.Dir.Unusable(err)
		}
	}
	// The replay deletes the log's files. If the log has lost records, the operator may still need them.
	if reportLosses(s.Dir, s.Meta, s.log) {
		quarantineFiles(s.Dir, s.log)
	}
	var begun, full sync.Once
	err = s.log.Trim(ctx, nil, func(b *wal.Backlog) bool {
		begun.Do(func() { s.Dir.Log.Info("replaying the shared write-ahead log") })
		err := s.restore(b)
		if volume.IsNoSpace(err) {
			s.Dir.Space.DeleteBallastFile() // another segment's replay may have just deleted it
			err = s.restore(b)
		}
		if volume.IsNoSpace(err) {
			full.Do(func() {
				s.Dir.Log.Error("the disk has no room to replay the shared write-ahead log: " + volume.MakeRoom)
			})
		}
		if p, findErr := s.Find(partitionOf(b.Segment)); err != nil && findErr == nil { // Find fails for a deleted partition
			s.Syncer.FailRecovery(p, err)
		}
		return err == nil
	})
	if err != nil && ctx.Err() == nil {
		// The old entries could not be dropped. A later replay would write them over new records, so fail the store,
		// which then accepts no records. Even if an fsync has failed, no segment and no metadata is in doubt, so the
		// error must not count as volume.ErrFsync.
		s.Meta.Fail(fmt.Errorf("shared write-ahead log: %w", volume.WithoutSyncMark(err)))
	}
	return ctx.Err()
}

// restore writes a backlog to its segment's file, and syncs that, unless the file has been deleted.
func (s *SharedLog) restore(b *wal.Backlog) error {
	path := segmentPath(s.Dir, b.Segment)
	info, err := s.Dir.FS.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	length, err := replayTarget{s.Dir.FS, path, s.Meta}.usableLength(b, info.Size())
	if err != nil {
		return err
	}
	file, err := s.Dir.FS.OpenFile(path)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := b.Restore(file, length); err != nil {
		return volume.SyncError(err) // the bytes are as uncertain as after a failed sync
	}
	return file.SyncData()
}

// Replayed returns the directory's file system as Replay would leave it, and changes nothing.
func Replayed(dir *volume.Dir, meta *kv.DB) (*volume.FS, error) {
	log := wal.New(dir.FS, dir.SharedLogPath(), wal.Options{WitnessDir: dir.Path})
	if _, err := loadSharedLog(dir, log); err != nil {
		return nil, err
	}
	reportLosses(dir, meta, log)
	files := dir.FS // the caller replaces it with the view
	path := func(s wal.Segment) string { return segmentPath(dir, s) }
	return log.View(path, func(b *wal.Backlog, size int64) (int64, error) {
		return replayTarget{files, path(b.Segment), meta}.usableLength(b, size)
	}), nil
}

// loadSharedLog reads what earlier processes have left in a log. Damage is an error, except for Verify
// and Repair, because acknowledged records may be lost. It returns the damaged files.
func loadSharedLog(d *volume.Dir, log *wal.Log) (damaged []string, _ error) {
	damaged, err := log.Load()
	if err != nil {
		return nil, d.Unusable(err)
	}
	for _, path := range damaged {
		if !d.CollectsProblems() {
			return nil, fmt.Errorf("the shared write-ahead log %s is damaged: restore %s from a backup, or run kafka-gateway storage repair", path, d.Name)
		}
		d.SharedLogDamaged = true
		d.Report(volume.Problem{Path: path, Description: "the shared write-ahead log is damaged, so acknowledged records may be lost",
			Action: "replay its intact records; keep the original in " + volume.QuarantineDir})
	}
	return damaged, nil
}
