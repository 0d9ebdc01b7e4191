package embedded

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// clock returns the current time. It is set from Options.Now, so that tests can replace it.
type clock func() time.Time

func (c clock) ms() int64 { return c().UnixMilli() }

// logStorage holds the dependencies shared by all partitions and by the
// components that change their files. It is immutable, and refers neither to
// the Store nor to the topic table.
type logStorage struct {
	dir         *dataDir
	fs          vfs.FS
	meta        *meta
	files       *files           // the cache of open segment files
	disk        *diskGuard       // rejects writes when the disk is full or has failed
	shared      *wal.Log         // the write-ahead log for small appends
	busy        chan busySegment // unbuffered; the trimmer syncs it early
	remover     *fileRemover
	checkpoints *checkpointer // saves the partitions' state in the metadata store
	tasks       *tasks        // the background goroutines
	flushSlots  chan struct{} // a semaphore for the partitions that are being flushed
	log         *zap.Logger
	clock       clock

	syncWrites         bool  // Config.Sync
	largeAppend        int64 // smaller appends go to the shared log; 0 if none does
	producerExpiration int64 // in ms
}

// components are the parts of an open store. They all depend on the open metadata store, so they
// are replaced together when the store reopens itself after a disk error (reopen.go).
type components struct {
	meta        *meta // nil after a failed recovery
	files       *files
	disk        *diskGuard
	checkpoints *checkpointer
	topics      *topicTable
	admin       *topicAdmin
	offsets     *offsetStore
	groups      groupStore
	entries     entryStore // named values such as ACLs
	retention   *retention
	trimmer     trimmer          // empties the shared log
	replacer    *segmentReplacer // swaps in segments that compaction or repair has rewritten
	maintainer  *maintainer      // schedules the background work
}

// load creates the components on top of the open metadata store m, and then runs recovery.
func (s *Store) load(ctx context.Context, m *meta) error {
	dir, wake := s.dir, watch.New()
	files := &files{fs: dir.fs, limit: s.cfg.OpenFiles, ranges: &s.ranges}
	disk := &diskGuard{dir: dir, meta: m, wake: wake, logLimit: rate.Sometimes{Interval: time.Minute}}
	checkpoints := &checkpointer{dir: dir, meta: m, wake: wake, syncWrites: s.cfg.Sync}
	tasks := new(tasks)
	tasks.ctx, tasks.stop = context.WithCancel(context.Background())
	storage := &logStorage{
		dir: dir, fs: dir.fs, meta: m, files: files, disk: disk, checkpoints: checkpoints, tasks: tasks,
		shared:     newSharedLog(disk, s.sharedLogLimits.maxBytes),
		busy:       make(chan busySegment),
		remover:    &fileRemover{fs: dir.fs, root: dir.path, meta: m, disk: disk},
		flushSlots: make(chan struct{}, concurrentFlushes), log: s.log, clock: s.opts.Now,
		syncWrites: s.cfg.Sync, producerExpiration: s.opts.ProducerExpiration.Milliseconds(),
	}
	if s.cfg.Sync && !s.opts.Volatile {
		storage.largeAppend = s.sharedLogLimits.largeAppend
	}
	topics := newTopicTable(storage, s.configs)
	s.components = components{
		meta: m, files: files, disk: disk, checkpoints: checkpoints, topics: topics,
		admin:     &topicAdmin{logStorage: storage, topics: topics, configs: s.configs, identity: &s.identity},
		offsets:   &offsetStore{meta: m, topics: topics, disk: disk, tasks: tasks, log: s.log, groupLocks: newGroupLocks(), budget: s.offsetBudget},
		groups:    groupStore{meta: m, disk: disk},
		entries:   entryStore{meta: m, disk: disk},
		retention: &retention{logStorage: storage, topics: topics},
		trimmer:   trimmer{logStorage: storage, topics: topics},
		replacer:  &segmentReplacer{logStorage: storage, topics: topics},
	}
	s.offsets.counter = s.offsets.countOffsets
	s.maintainer = &maintainer{
		logStorage: storage, retention: s.retention, topics: topics, retentionInterval: s.cfg.RetentionInterval, wake: wake,
		compactor: &compactor{logStorage: storage, topics: topics, replacer: s.replacer, limits: s.cfg.Compaction, keyLimit: s.keyLimit},
	}
	l := &loader{logStorage: storage, topics: topics, admin: s.admin, identity: &s.identity, bootID: s.opts.BootID}
	err := l.loadAll(ctx)
	s.worthRereading.Store(l.worthRereading)
	return err
}
