package bounds

import (
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Checkpoint is the progress of a log's end position into the journal. Iggy can forget that
// position. A partition whose segments have all expired may restart at 0, and a server that
// acknowledges before it saves loses the last messages when it is killed. Either way,
// offsets would be assigned again to other records.
type Checkpoint struct {
	seen, previous, saved atomic.Int64
}

// Seen returns the highest end that is certainly stored in Iggy.
func (c *Checkpoint) Seen() message.Position { return message.Position(c.seen.Load()) }

// Previous returns Seen as it was one interval earlier.
func (c *Checkpoint) Previous() message.Position { return message.Position(c.previous.Load()) }

// Saved returns what this process has written to the journal.
func (c *Checkpoint) Saved() message.Position { return message.Position(c.saved.Load()) }

// MarkSaved sets Saved.
func (c *Checkpoint) MarkSaved(end message.Position) { c.saved.Store(int64(end)) }

// Observe raises Seen.
func (c *Checkpoint) Observe(end message.Position) { raise(&c.seen, int64(end)) }

// Rewind lowers the end after an accepted truncation.
func (c *Checkpoint) Rewind(end message.Position) {
	c.seen.Store(int64(end))
	c.previous.Store(int64(end))
}

// raise sets v to at least n.
func raise(v *atomic.Int64, n int64) {
	for {
		if old := v.Load(); n <= old || v.CompareAndSwap(old, n) {
			return
		}
	}
}

// NextInterval ends an interval between checkpoints.
func (b *Tracker) NextInterval() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.Checkpoint.previous.Store(b.Checkpoint.seen.Load())
	b.previousTail = b.tailCheckpoint()
}

// EndChange returns the change that stores the position of the log's end.
func (b *Tracker) EndChange(end message.Position) journal.Change {
	return metastore.SetNumber(b.who.Key(metastore.KeyEnd), int64(end))
}
