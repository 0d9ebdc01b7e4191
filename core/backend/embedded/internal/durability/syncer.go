package durability

import (
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// ConcurrentFlushes bounds the partitions that are synced at a time by flushes, a promotion or
// a shutdown. Each sync blocks a thread.
const ConcurrentFlushes = 16

// Syncer syncs the segments of open partitions, and decides what a failure means for them.
type Syncer struct {
	Dir   *volume.Dir
	Files *segment.Cache
}

// SyncFiles syncs the files of the given segments, and then their directory.
func (s Syncer) SyncFiles(p Log, segments ...segment.Segment) error {
	for _, g := range segments {
		if err := s.syncFile(p, g.File); err != nil {
			return err
		}
	}
	return s.syncDir(p)
}

func (s Syncer) syncFile(p Log, f *segment.File) error { return s.checkSync(p, s.Files.Sync(f)) }

func (s Syncer) syncDir(p Log) error {
	return s.checkSync(p, s.Dir.FS.SyncTopicDir(s.Dir.TopicPath(p.ID().Topic)))
}

// checkSync returns err. If that is a failed fsync, what the volume has is now unknown, so it takes
// the partition offline until the store has reopened.
func (s Syncer) checkSync(p Log, err error) error {
	if !errors.Is(err, volume.ErrFsync) || p.Err() != nil {
		return err
	}
	s.Dir.Health.SyncFailed(fmt.Errorf("%s: %w", p.ID(), err))
	s.takeOffline(p, err)
	return err
}

// takeOffline fails a partition after a failed sync that Health.SyncFailed has recorded.
func (s Syncer) takeOffline(p Log, err error) {
	p.ID().Logger(s.Dir.Log).Error("cannot sync a partition to disk; it is offline until the store has reopened, which it does when the disk works", storeerr.Field(err))
	p.Fail(err)
}

// FailRecovery takes a partition offline that could not be recovered. If err is a failed sync, the store will also
// reopen, and so try again.
func (s Syncer) FailRecovery(p Log, err error) {
	_ = s.checkSync(p, err)
	if p.Err() != nil {
		return
	}
	p.ID().Logger(s.Dir.Log).Error("partition cannot be read and is offline: "+volume.AdviceFor(err), storeerr.Field(err))
	p.Fail(err)
}
