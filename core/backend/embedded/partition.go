package embedded

import (
	"errors"
	"fmt"
	"sort"
	"sync"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/wal"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// partition is the in-memory state of one Kafka partition, whose records are in a list of segment
// files. append.go writes to it, read.go and seek.go read from it, and checkpoint.go periodically
// saves its state (a "checkpoint") to the metadata store.
//
// It has two locks, so that appends do not block readers. w, the write lock, serializes appends and
// is held during file I/O. mu guards the state that readers use and is held only briefly. w is
// taken before mu. Unless noted otherwise, each lock guards the fields that follow it. Throughout
// this package, "w is held" and "mu is held" mean that the caller must hold that lock.
type partition struct {
	*logStorage
	topic *topic
	index int32
	// epochStart is the offset at which the topic's current leader epoch began in this partition.
	// It is set when the store opens. For a mirror (a read-only copy of another cluster's topic),
	// it is unused until the mirror is promoted to an ordinary topic, which sets it again.
	epochStart int64

	w sync.Mutex
	// producers has the sequence numbers of idempotent producers. It is loaded on first use.
	producers *producers
	// flusher applies flush.messages and flush.ms. It is created on first use and never replaced.
	flusher *flusher
	// lastCommit is the shared log's commit that has the last batch, or nil if it has no copy of that.
	lastCommit *wal.Commit
	// dirty is true if the partition has changed since its last checkpoint, and is queued for the
	// next.
	dirty bool
	// unsynced is true if the partition may have writes that have not been synced to disk.
	unsynced bool
	// mustRoll is true if the next append must start a new segment: the last one is closed to
	// appends, its file may end with the remains of a failed write, or a roll has failed.
	mustRoll bool
	// closed is true once the topic has been deleted. Changing it takes both w and mu.
	closed bool
	// txns tracks open and aborted transactions. It is nil until first use. Changing it takes both
	// w and mu.
	txns *transactions
	// pendingDeletes lists the segment files that have been removed from the log but may still be on
	// disk. It maps each file name to the metadata key that marks the file for deletion.
	pendingDeletes map[string][]byte

	mu            sync.Mutex
	failure       error      // why the partition is offline, or nil
	segments      []*segment // by base offset; rolls append, retention trims the front, compaction replaces
	start         int64      // log start offset
	next          int64      // offset of the next record that is written
	highWatermark int64      // the high watermark: readers see the offsets below it
	syncedBelow   int64      // records below this offset are on disk
	// syncing is the fsync in flight, or nil. It is used only with Config.Sync.
	syncing *runningSync
	// watchers are woken when the log changes, for example to complete a waiting fetch. The list
	// has its own lock.
	watchers watch.List
	cursors  *[cursorCount]cursor // where readers will continue; nil until the first read
	epochs   *epochCache          // nil until an epoch is looked up
	// nextCursor is the index of the entry in cursors that is overwritten next.
	nextCursor     int
	compactedBelow int64 // the log is compacted below this offset; used only by the compactor
	// uncompactable is set if the log has a batch that compaction cannot read.
	// Only the compactor uses it.
	uncompactable bool
}

// cursorCount is the number of sequential readers per partition that can be
// served without an index lookup.
const cursorCount = 8

// cursor records that the batch for an offset begins at byte pos of a segment. Each read leaves a
// cursor where it ended, so that the consumer's next fetch can continue without a search.
type cursor struct {
	segment *segment
	offset  int64
	pos     int64
}

// bounds returns the log start offset and the high watermark; mu is held.
func (p *partition) bounds() backend.Bounds {
	return backend.Bounds{Start: p.start, End: p.highWatermark}
}

// logger returns a logger with the topic and partition as fields.
func (p *partition) logger() *zap.Logger {
	return p.log.With(zap.String("topic", p.topic.name), zap.Int32("partition", p.index))
}

// checkUsableLocked returns why the partition cannot be used, or nil; mu is held.
func (p *partition) checkUsableLocked() error {
	switch {
	case p.closed:
		return backend.ErrUnknownTopic
	case p.failure != nil:
		return p.failure
	}
	return nil
}

// checkUsable is checkUsableLocked for a caller that does not hold mu.
func (p *partition) checkUsable() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checkUsableLocked()
}

// last returns the last segment, normally the active one, or nil if there are no segments.
func (p *partition) last() *segment {
	if len(p.segments) == 0 {
		return nil
	}
	return p.segments[len(p.segments)-1]
}

// syncFiles syncs the files of the given segments, and then their directory.
func (p *partition) syncFiles(segments ...*segment) error {
	for _, g := range segments {
		if err := p.syncFile(g); err != nil {
			return err
		}
	}
	return p.checkSync(syncTopicDir(p.fs, p.topic.dir))
}

// syncFile syncs the file of a segment.
func (p *partition) syncFile(g *segment) error { return p.checkSync(p.files.sync(g)) }

// checkSync returns err. If that is a failed fsync, what the volume has is now unknown, so it takes
// the partition offline until the store has reopened; mu is not held.
func (p *partition) checkSync(err error) error {
	if !errors.Is(err, errFsync) || p.checkUsable() != nil {
		return err
	}
	p.logger().Error("cannot sync a partition to disk; it is offline until the store has reopened, which it does when the disk works", errorField(err))
	p.dir.volume.syncFailed(fmt.Errorf("%s: %w", p.name(), err))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fail(err)
	return err
}

// segmentIndexFor returns the index of the last segment whose base is at or below an
// offset, or 0 if there is none.
func (p *partition) segmentIndexFor(offset int64) int {
	i := sort.Search(len(p.segments), func(i int) bool { return p.segments[i].base > offset })
	return max(i-1, 0)
}

// cacheCursor adds a cursor to the cache, where it replaces the oldest one; mu is held.
func (p *partition) cacheCursor(c cursor) {
	if p.cursors == nil {
		p.cursors = new([cursorCount]cursor)
	}
	for i := range p.cursors {
		if p.cursors[i].offset == c.offset && p.cursors[i].segment == c.segment {
			return
		}
	}
	p.cursors[p.nextCursor] = c
	p.nextCursor = (p.nextCursor + 1) % cursorCount
}

// fail takes the partition offline, so that all further calls fail; mu is held.
func (p *partition) fail(err error) {
	if p.failure == nil {
		p.failure = fmt.Errorf("%w: topic %s partition %d: %w", backend.ErrStorage, p.topic.name, p.index, err)
	}
	p.watchers.Wake()
}
