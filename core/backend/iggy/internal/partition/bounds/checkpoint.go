package bounds

import (
	"encoding/json"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// Checkpoint is the progress of a log's end and lineage into the journal. Iggy can forget the
// end. A partition whose segments have all expired may restart at 0, and a server that
// acknowledges before it saves loses the last messages when it is killed. Either way,
// offsets would be assigned again to other records.
type Checkpoint struct {
	*shared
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

// Rewind lowers the end after an accepted truncation, and begins the audit again.
func (c *Checkpoint) Rewind(end message.Position) {
	c.audits.Change((*logstart.Audit).Restart)
	c.rewindEnd(end)
}

func (c *Checkpoint) rewindEnd(end message.Position) {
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
func (c *Checkpoint) NextInterval() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.previous.Store(c.seen.Load())
	c.previousTail = c.tailCheckpoint()
}

// MarkLast adds the latest message to the lineage.
func (c *Checkpoint) MarkLast() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.latest.Known() {
		c.lineage.Last = c.latest
	}
}

// OffsetUpTo returns an offset that the log has reached at the position of a Checkpoint.
func (c *Checkpoint) OffsetUpTo(end message.Position) int64 {
	return c.numbering.mark(end, message.Mark{Offset: c.tailUpTo(end).Offset}).Offset
}

// EndChange returns the change that stores the position of the log's end.
func (c *Checkpoint) EndChange(end message.Position) journal.Change {
	return metastore.SetNumber(c.who.Key(metastore.KeyEnd), int64(end))
}

// TailChanges returns the changes that store where a truncated log continues.
func (c *Checkpoint) TailChanges(at message.Mark) []journal.Change {
	return c.numbering.save(c.who.ID, metastore.BatchEnd{Position: at.Position, Offset: at.Offset, MaxTime: at.MaxTime})
}

// LineageChange returns the change that stores a lineage.
func (c *Checkpoint) LineageChange(l Lineage) journal.Change {
	change := journal.Change{Key: metastore.LineageKey(c.who.ID)}
	if l != (Lineage{}) {
		stored := storedLineage{Lineage: l}
		if audit := c.audits.Get(); audit.Begun {
			stored.Audit = &audit
		}
		change.Value, _ = json.Marshal(stored) // all fields encode
	}
	return change
}

// UnsavedLineage returns the change that stores the current lineage, unless the journal has it.
func (c *Checkpoint) UnsavedLineage() []journal.Change {
	return c.who.Unsaved(c.LineageChange(View{c.shared}.Lineage()))
}

// UnsavedTail returns the change that stores the offset at the position of a Checkpoint, unless the
// journal has it.
func (c *Checkpoint) UnsavedTail(end message.Position) []journal.Change {
	latest := c.tailUpTo(end)
	if latest.Position == 0 {
		return nil
	}
	if saved, _ := metastore.LoadBatchEnd(c.who.Meta, c.who.ID); latest.Position <= saved.Position {
		return nil
	}
	return c.numbering.save(c.who.ID, latest)
}

// UnsavedProfile returns the change that stores the partition's profile, if the journal lacks it.
func (c *Checkpoint) UnsavedProfile() []journal.Change {
	return c.who.Unsaved(journal.Change{Key: c.who.Key(metastore.KeyProfile), Value: c.sizes.Profile.Encode()})
}
