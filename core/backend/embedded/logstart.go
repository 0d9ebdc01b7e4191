package embedded

import (
	"cmp"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file advances a partition's log start offset, for DeleteRecords and for retention. A
// partition has two locks: w serializes writes, and mu guards the state that readers use. "mu is
// held" means that the caller must hold that lock.

// deleteRecords advances the log start offset to before, deletes the segments that are entirely
// below it, and returns the resulting log start offset. source is empty for a client's request.
// Clients may not delete records from a mirror, which is a copy of another cluster's topic. Only
// the task that fills the mirror may do so, and it passes the other cluster as source.
func (r *retention) deleteRecords(id backend.Partition, before int64, source string) (int64, error) {
	p, start, err := r.moveStart(id, before, source)
	if p == nil { // an error, or the offset has not changed
		return start, err
	}
	if err := r.applyTo(p, topicconfig.Config{}, r.clock.ms()); err != nil { // an empty config drops only segments below the log start
		p.logger().Warn("cannot delete the segment files of deleted records; retention will retry", errorField(err))
	}
	return start, nil
}

// moveStart advances the log start offset and stores it durably enough to be acknowledged to a
// client. It returns the new offset, or −1 with an error. It returns the partition only if the
// offset has changed.
func (r *retention) moveStart(id backend.Partition, before int64, source string) (_ *partition, start int64, _ error) {
	// Block the topic's deletion, which could otherwise miss the metadata key that is written below.
	r.topics.committing.RLock()
	defer r.topics.committing.RUnlock()
	p, err := r.topics.partition(id)
	if err != nil {
		return nil, -1, err
	}
	p.w.Lock()
	defer p.w.Unlock()
	p.mu.Lock()
	bounds, err := p.bounds(), cmp.Or(p.checkUsableLocked(), p.topic.checkSource(source))
	p.mu.Unlock()
	switch {
	case err != nil:
		return nil, -1, err
	case before > bounds.End:
		return nil, -1, fmt.Errorf("%w: offset %d is beyond the log end offset %d", backend.ErrOffsetOutOfRange, before, bounds.End)
	case before <= bounds.Start:
		return nil, bounds.Start, nil
	}
	if err := r.meta.set(partitionKey(keyStart, p.topic.id, p.index), encodeStart(before), acknowledged); err != nil {
		return nil, -1, err
	}
	p.mu.Lock()
	p.start = before
	p.watchers.Wake() // waiting fetches below the new start are now out of range
	p.mu.Unlock()
	r.checkpoints.markDirty(p, 0) // schedules a checkpoint; 0 bytes were appended
	return p, before, nil
}

func encodeStart(offset int64) []byte { return appendNumbers(nil, offset) }

func decodeStart(b []byte) (offset int64, err error) {
	err = decodeNumbers(b, &offset)
	return offset, err
}

// belowStart reports whether a whole segment is below the log start offset; mu
// is held.
func (p *partition) belowStart(g *segment) bool { return g.next <= p.start }

// droppable reports whether a segment may be dropped: it is not empty, and all
// of its records are visible to readers.
func (g *segment) droppable() bool { return g.size > 0 && g.visibleSize == g.size }

// removeOldest removes the first n segments from the log and returns them. It
// advances the log start offset past them, if necessary; w and mu are held.
func (p *partition) removeOldest(n int) (old []*segment) {
	if n == 0 {
		return nil
	}
	old, p.segments = p.segments[:n], p.segments[n:]
	first := p.next
	if len(p.segments) > 0 {
		first = p.segments[0].base
	}
	p.start = max(p.start, first)
	p.watchers.Wake() // fetch sessions report the new start
	// Dropped records no longer need to be synced.
	p.syncedBelow = max(p.syncedBelow, first)
	// mustRoll forbids appends to the last segment, so clear it if no segment is left.
	p.mustRoll = p.mustRoll && len(p.segments) > 0
	return old
}
