package embedded

import (
	"fmt"
	"sort"
	"sync"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/watch"
)

// partition is one log. It has two locks, so that appends do not block readers.
// w serializes writers and is held during file I/O. mu guards the state that
// readers use and is held only briefly. w is taken before mu.
type partition struct {
	*logStorage
	topic *topic
	index int32
	// epochStart is the first offset of the topic's leader epoch. It is not used while the topic
	// is a mirror, and is constant otherwise.
	epochStart int64

	w         sync.Mutex
	producers *producers    // nil until they are needed
	flusher   *flusher      // nil until the topic has flush settings; never replaced
	dirty     bool          // on the checkpointer's list for the next checkpoint
	unsynced  bool          // written to since it was last known to be synced
	torn      bool          // the last segment may have leftover bytes: the next append rolls
	gone      bool          // the topic has been deleted; guarded by w and mu
	txns      *transactions // nil until they are needed; guarded by w and mu
	// undeleted has the deletion markers of dropped segments whose files may still
	// exist, by file name.
	undeleted map[string][]byte

	mu       sync.Mutex
	fault    error      // why the partition is offline, or nil
	segments []*segment // by base offset; rolls append, retention trims the front, compaction replaces
	start    int64      // log start offset
	next     int64      // offset of the next record that is written
	end      int64      // the high watermark: readers see the offsets below it
	durable  int64      // records below this offset are on disk
	syncing  *syncRun
	watchers watch.List           // has its own lock
	cursors  *[cursorCount]cursor // where readers will continue; nil until the first read
	epochs   *epochCache          // nil until an epoch is looked up
	turn     int                  // the cursor that is replaced next
	clean    int64                // the log is compacted below this offset; used only by the compactor
	// uncompactable is set if the log has a batch that compaction cannot read.
	// Only the compactor uses it.
	uncompactable bool
}

// cursorCount is the number of sequential readers per partition that can be
// served without an index lookup.
const cursorCount = 8

// cursor caches the file position of the batch for an offset.
type cursor struct {
	segment *segment
	offset  int64
	pos     int64
}

func (p *partition) bounds() backend.Bounds { return backend.Bounds{Start: p.start, End: p.end} }

// logger returns a logger with the topic and partition as fields.
func (p *partition) logger() *zap.Logger {
	return p.log.With(zap.String("topic", p.topic.name), zap.Int32("partition", p.index))
}

// usable returns why the partition cannot be used, or nil; mu is held.
func (p *partition) usable() error {
	switch {
	case p.gone:
		return backend.ErrUnknownTopic
	case p.fault != nil:
		return p.fault
	}
	return nil
}

// checkUsable is usable for a caller that does not hold mu.
func (p *partition) checkUsable() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usable()
}

// last returns the active segment, or nil if there are no segments.
func (p *partition) last() *segment {
	if len(p.segments) == 0 {
		return nil
	}
	return p.segments[len(p.segments)-1]
}

// syncFiles syncs the files of segments, and their directory.
func (p *partition) syncFiles(segments ...*segment) error {
	for _, g := range segments {
		if err := p.files.sync(g); err != nil {
			return err
		}
	}
	return syncTopicDir(p.fs, p.topic.dir)
}

// find returns the index of the last segment whose base is at or below an
// offset, or 0 if there is none.
func (p *partition) find(offset int64) int {
	i := sort.Search(len(p.segments), func(i int) bool { return p.segments[i].base > offset })
	return max(i-1, 0)
}

// remember caches the position at which a reader will continue; mu is held.
func (p *partition) remember(c cursor) {
	if p.cursors == nil {
		p.cursors = new([cursorCount]cursor)
	}
	for i := range p.cursors {
		if p.cursors[i].offset == c.offset && p.cursors[i].segment == c.segment {
			return
		}
	}
	p.cursors[p.turn] = c
	p.turn = (p.turn + 1) % cursorCount
}

// fail takes the partition offline, so that all further calls fail; mu is held.
func (p *partition) fail(err error) {
	if p.fault == nil {
		p.fault = fmt.Errorf("%w: topic %s partition %d: %w", backend.ErrStorage, p.topic.name, p.index, err)
	}
	p.watchers.Wake()
}
