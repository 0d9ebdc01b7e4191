package recovery

import (
	"context"
	"errors"
	"io/fs"
	"runtime"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/disk"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/durability"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/partition"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/producers"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/storeerr"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/topics"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

// Deps are what the recovery of each partition uses.
type Deps struct {
	Dir       *volume.Dir
	Meta      *kv.DB
	Files     *segment.Cache
	Syncer    durability.Syncer
	Now       func() time.Time
	Producers *producers.Deps
}

// Loader recovers a store whose metadata is open. It runs a recovery for each partition.
type Loader struct {
	Deps
	Mode        durability.Mode
	Shared      *durability.SharedLog
	Remover     *disk.Remover
	Checkpoints *partition.Checkpointer
	Topics      *topics.Table
	Admin       *topics.Admin
	Identity    *topics.Identity
	BootID      func() string

	// unrecovered is set if a partition could not be read after a possible power failure or a failed
	// sync. LoadAll then does not store the operating system's boot ID. The next start therefore
	// assumes a reboot, and checks for lost writes again.
	unrecovered bool
	// worthRereading is set if a partition could not be read because of an error that may be temporary.
	worthRereading bool
	// withTornFiles are the partitions with torn files (torn.go), which LoadAll moves to the quarantine at its end.
	withTornFiles []*storedPartition
}

// WorthRereading reports, after LoadAll, whether a partition is offline because of an error that may be temporary.
func (l *Loader) WorthRereading() bool { return l.worthRereading }

// LoadAll reads the topics and reconciles their partitions with the segment
// files. If the metadata cannot be written, it does so in memory only.
func (l *Loader) LoadAll(ctx context.Context) error {
	// While recovering is set, metadata writes take effect in memory even if the disk rejects them.
	l.Meta.SetRecovering(true)
	defer l.Meta.SetRecovering(false)
	// last says whether the previous process shut down cleanly, and has the operating system's boot
	// ID at that time. After an unclean stop, a different boot ID means that power may have failed.
	last, err := l.Meta.LastProcess()
	if err != nil {
		return l.Dir.Unreadable(err)
	}
	if err := errors.Join(l.Identity.LoadCluster(l.Meta), l.Admin.LoadDefaults(), l.Admin.LoadTopics()); err != nil {
		return l.Dir.Unreadable(err)
	}
	if err := producers.AdoptFinished(l.Meta, last); err != nil {
		return l.Dir.Unreadable(err)
	}
	if err := l.Shared.Replay(ctx); err != nil {
		return err
	}
	if err := l.load(ctx, last); errors.Is(err, volume.ErrFsync) {
		return l.Dir.Unusable(err)
	} else if err != nil {
		return l.Dir.Unreadable(err)
	}
	powerMayHaveFailed := !last.Clean && !last.Restored && !last.InBoot(l.BootID())
	if powerMayHaveFailed {
		if err := l.checkCommitsBeyondEnds(last); err != nil {
			return l.Dir.Unreadable(err)
		}
	}
	// Each start begins a new leader epoch in every partition.
	if err := l.Identity.BeginEpoch(l.Meta, l.Topics.All(), l.Now); err != nil {
		return l.Dir.Unreadable(err)
	}
	process := schema.Process{FinishedKeys: true, Witnesses: true}
	if !l.unrecovered {
		process.Boot = l.BootID()
	}
	if err := l.Meta.SaveProcess(process); err != nil {
		return err
	}
	l.quarantineTorn() // that commit has made the checkpoints durable
	if !l.unrecovered && l.Meta.Failure() == nil && l.Dir.Health.SyncErr() == nil {
		l.Dir.Health.TrustCache()
	}
	return nil
}

// load reads the metadata of all partitions, deletes obsolete files, and
// recovers each partition. last describes the process that opened the store before this one.
func (l *Loader) load(ctx context.Context, last schema.Process) error {
	all := map[backend.Partition]*storedPartition{}
	storedFor := func(id backend.Partition) *storedPartition {
		p, err := l.Topics.Partition(id)
		if err != nil {
			return nil
		}
		if all[id] == nil {
			all[id] = &storedPartition{p: p, dir: l.Dir, sealed: map[int64]schema.Extent{}, generations: map[int64]uint32{},
				obsolete: map[schema.SegmentID]bool{}, substitute: map[int64]bool{}}
		}
		return all[id]
	}
	for _, k := range loadedKeys {
		err := l.Meta.Scan(schema.PlainKey(k.kind), func(key, value []byte) error {
			// The key that marks a file for deletion may end in a 4-byte generation.
			if len(key) != k.size && (k.kind != schema.KeyDropped || len(key) != k.size+4) {
				return schema.ErrBadValue
			}
			id, index := schema.SplitPartition(key)
			if stored := storedFor(backend.Partition{Topic: id, Index: index}); stored != nil {
				return stored.decodeKey(key, value)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	if err := l.listFiles(storedFor); err != nil {
		return err
	}
	if l.Mode.VisibleIsDurable() && l.Meta.Failure() == nil {
		// The previous process may have created a topic's directory, and then died or failed to sync it.
		if err := l.Dir.FS.SyncDir(l.Dir.Join(volume.TopicsDir)); err != nil {
			return err
		}
	}
	// dropped maps the name of each obsolete file to the metadata key that marks it for deletion.
	// RemoveDropped deletes the files, and then those keys.
	dropped := map[string][]byte{}
	for _, stored := range all {
		stored.chooseFiles() // selects one file for each segment, since compaction can leave several
		for id := range stored.obsolete {
			dropped[stored.file(id)] = stored.p.ID().DroppedKey(id)
		}
	}
	if err := l.Remover.RemoveDropped(dropped); err != nil {
		l.Dir.Log.Warn("cannot delete obsolete segment files; will retry at the next start", storeerr.Field(err))
	}
	return l.recoverAll(ctx, all, last)
}

// listFiles finds the segment files of all topics, and adds each to the storedPartition that
// storedFor returns. storedFor returns nil for a partition that does not exist.
func (l *Loader) listFiles(storedFor func(backend.Partition) *storedPartition) error {
	dirs, err := l.Dir.ListTopics()
	if err != nil {
		return err
	}
	for _, name := range dirs {
		id, err := uuid.Parse(name)
		t, _ := l.Topics.Get(id)
		if err != nil || t == nil {
			if deleted, _ := l.Meta.Get(schema.TopicKey(schema.KeyDeletedTopic, id)); deleted == nil {
				l.Dir.ReportStray(l.Dir.Join(volume.TopicsDir, name), "ignoring a directory that belongs to no topic")
			}
			continue
		}
		t.FoundDir()
		names, err := l.Dir.FS.List(t.Dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			segmentName, torn := beforeTearing(name)
			index, base, generation, ok := segment.ParseFileName(segmentName)
			if !ok {
				continue
			}
			switch stored := storedFor(backend.Partition{Topic: id, Index: index}); {
			case stored != nil && torn:
				stored.torn = append(stored.torn, l.Dir.FS.PathJoin(t.Dir, name))
			case stored != nil:
				stored.present = append(stored.present, schema.SegmentID{Base: base, Generation: generation})
			case !torn:
				l.Dir.ReportStray(l.Dir.FS.PathJoin(t.Dir, name), "ignoring a segment file that belongs to no partition")
			}
		}
	}
	return nil
}

// recoverAll recovers the partitions concurrently, and checkpoints those that
// changed. last is what the previous process recorded about its boot and shutdown.
func (l *Loader) recoverAll(ctx context.Context, all map[backend.Partition]*storedPartition, last schema.Process) error {
	sameBoot, syncFailed := last.InBoot(l.BootID()), l.Dir.Health.CacheDistrusted()
	allSynced := l.Mode.VisibleIsDurable()
	var work errgroup.Group
	work.SetLimit(max(volume.ConcurrentSyncs, runtime.NumCPU())) // after a crash, each waits mostly for the volume
	var changed []*partition.Log
	for _, stored := range all {
		// suspect means that the page cache may hold bytes that the volume lacks, after a failed sync. A process can
		// die before it records such a failure, so assume one after any unclean stop if the partition promises syncs.
		suspect := syncFailed || !last.Clean && (allSynced || stored.p.Topic.FlushConfig().Flushes())
		r := &recovery{
			Deps: &l.Deps, storedPartition: stored, visibleIsDurable: allSynced,
			cleanShutdown: last.Clean, cacheTrusted: sameBoot && !suspect,
			// Skip the write-back if the metadata store has failed and storage.sync is off. Such a store relies on no
			// sync, and changes nothing on disk.
			writesBack: suspect && (allSynced || l.Meta.Failure() == nil),
		}
		work.Go(func() error {
			if err := ctx.Err(); err != nil {
				return err
			}
			r.run()
			if r.dirty && l.Producers.Budget.Exceeded() { // only a partition that has changed loads producers
				partition.UnloadProducers(stored.p)
			}
			return nil
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	for _, stored := range all {
		if err := stored.p.Err(); err != nil {
			l.unrecovered = l.unrecovered || !sameBoot || syncFailed
			l.worthRereading = l.worthRereading || !errors.Is(err, fs.ErrPermission) && !errors.Is(err, fs.ErrNotExist)
		}
		if len(stored.torn) > 0 {
			l.withTornFiles = append(l.withTornFiles, stored)
		}
		if stored.p.Dirty() { // it differs from its last checkpoint
			changed = append(changed, stored.p)
		}
	}
	return l.Checkpoints.Save(changed, false) // false: the logs may have unsynced writes
}
