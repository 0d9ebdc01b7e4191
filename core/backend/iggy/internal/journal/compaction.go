package journal

import (
	"context"
	"iter"
	"maps"
	"time"

	"go.uber.org/zap"
)

// chunkSize is the approximate size of the content in one message.
const chunkSize = 1 << 20

// compaction replaces a log with a new generation that starts with the current content. The loop
// calls its methods in this order, and each step is durable before the next:
//
//  1. copy, once for each write. The new topic gets the content, what has changed meanwhile, and
//     then a record of the result's size and checksum.
//  2. seal. The old topic gets the new one's number, which cannot be undone: later writes to the
//     old one are ignored.
//  3. mark. The new topic gets its mark, which makes it authoritative, and the old one is retired.
//
// After an error, the loop calls abandon.
type compaction struct {
	holder   *holder
	stream   *stream
	from, to *topicLog // to is nil until the first copy
	stage    stage     // tells the loop which step is next; see situation
	// serving is true if commits continue. Until the seal, they go to the old topic, between the writes of the
	// content. After it, they go to the new one.
	serving bool
	repair  bool // the compaction replaces a log whose end the server has lost

	// pull and stop iterate over records. They are nil until the new topic has its first record.
	pull func() (record, bool)
	stop func()
}

// copy makes the next write to the new generation.
func (c *compaction) copy(ctx context.Context) (err error) {
	var rec record
	switch {
	case c.to == nil:
		c.to, err = c.stream.createNext(ctx) // returns a log even with an error, so that abandon can delete its topic
		c.to.state.content = nil             // the content is in memory already; see state.content
		return err
	case c.pull == nil:
		rec = record{kind: kindBegin, number: c.to.number(), previous: c.from.number(), lease: c.holder.describe(ctx)}
		c.pull, c.stop = iter.Pull(c.records)
	default:
		rec, _ = c.pull()
	}
	return c.holder.append(ctx, c.to, newEntry(rec))
}

// records yields the new generation's initial content: first a snapshot of the map, then the changes that were
// committed while the snapshot was written, and then a record of kindComplete. That record is sent last, and
// alone. So if a replay finds it, the generation has every commit of the old one, whatever the server has lost after it.
//
// copy pulls one record for each write. records advances c.stage as it goes, so the loop sees the new stage once the
// first record of that stage is written.
func (c *compaction) records(yield func(record) bool) {
	content := c.from.state.content.snapshot()
	endTracking := c.from.state.content.track()
	more := yieldChunks(content.Scan(""), yield)
	changes := endTracking()
	if !more {
		return
	}
	c.stage = catchingUp
	if !yieldChunks(maps.All(changes), yield) {
		return
	}
	for key, value := range changes {
		content.Set(key, value)
	}
	c.stage = copied
	yield(record{kind: kindComplete, pairs: uint64(content.Len()), sum: sum(content)})
}

// yieldChunks yields changes in records of bounded size, and reports whether yield wants more.
func yieldChunks(changes iter.Seq2[string, []byte], yield func(record) bool) bool {
	var chunk []Change
	size := 0
	flush := func() bool {
		return len(chunk) == 0 || yield(record{kind: kindChanges, changes: appendChanges(make([]byte, 0, size), chunk)})
	}
	for key, value := range changes {
		c := Change{key, value}
		if size+changeSize(c) > chunkSize {
			if !flush() {
				return false
			}
			chunk, size = chunk[:0], 0
		}
		chunk = append(chunk, c)
		size += changeSize(c)
	}
	return flush()
}

// seal is the commit point. If it succeeds, the caller must continue with c.to.
func (c *compaction) seal(ctx context.Context) error {
	c.stop()
	if err := c.holder.grant(ctx, c.from, newEntry(record{kind: kindSeal, number: c.to.number()})); err != nil {
		return err
	}
	c.to.state.content = c.from.state.content
	c.to.state.owners = c.from.state.owners
	c.stage = sealed
	return nil
}

// mark ends the compaction. Because the seal cannot be undone, it retries while the mark may yet be stored.
func (c *compaction) mark(ctx context.Context) error {
	for attempt := 0; !c.to.state.marked; attempt++ {
		err := c.holder.grant(ctx, c.to, newEntry(record{kind: kindMark}))
		switch outcomeOf(err) {
		case writeShort, writeFenced:
			return err
		case writeAbsent, writeUnknown:
			if pause(ctx, attempt) != nil {
				return err
			}
		}
	}
	c.stream.retire(c.from)
	c.holder.wrote = time.Now()
	c.stream.log.Info("journal compacted", zap.String("stream", c.stream.name), zap.String("topic", c.to.at.Name),
		zap.Int64("records_before", c.from.state.records), zap.Int64("records", c.to.state.records))
	return nil
}

// abandon cleans up after an error. Before the seal, the new generation is of no use, and is deleted. After
// the seal, the new one is current, even if it is short.
func (c *compaction) abandon() {
	if c.stop != nil {
		c.stop()
	}
	switch {
	case c.stage != sealed && c.to != nil:
		c.stream.discard(c.to)
	case c.stage == sealed && c.to.short:
		c.stream.retire(c.from) // nothing is deleted until c.to has been repaired
	}
}
