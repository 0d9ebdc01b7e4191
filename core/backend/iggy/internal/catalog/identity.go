package catalog

import (
	"cmp"
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// Iggy reuses names and numbers, and a native client can change any name. A topic is therefore
// identified by its number in its stream together with its created_at, in µs. It gets its id when it
// is first seen, and its entry in the journal carries that id to wherever the topic appears later.
//
// Some servers keep one created_at in memory and write another, later by as long as the creation
// took, to the log that they restart from. A topic whose time may have drifted in that way needs
// further evidence. Without enough, Kafka clients do not get it: with the wrong state or with none,
// they would see aborted records or skip others.

// maxDrift is the largest difference between the two values of a topic's created_at, if the
// server is known to have restarted. usualDrift, plus driftPerPartition, is what a creation
// normally takes at most. usualDrift alone applies if the server does not tell of restarts.
const (
	maxDrift          = uint64(time.Minute / time.Microsecond)
	usualDrift        = uint64(time.Second / time.Microsecond)
	driftPerPartition = uint64(40 * time.Millisecond / time.Microsecond)
)

// namespace is the UUID namespace of topic ids.
var namespace = uuid.MustParse("6e9b6a5e-8f0b-4f56-9b5c-5d1d4ab9f6a1")

// entry is a stored entry, with what only this process knows about its topic.
type entry struct {
	metastore.TopicEntry
	// deleted is true if the topic is certainly gone or its state is discarded, although the journal
	// still has it. Any later topic in the slot is another one, even after a restart of the server.
	deleted bool
	// deleting is true while DeleteTopic runs. Refreshes leave the removal of the topic's state to it.
	deleting bool
	// discarded is true if an operator has given the state up. The topic may still exist.
	discarded bool
	// reported is true if the log says that the topic's state is kept.
	reported bool
	// altered is true if the stored overrides have changed since the topic was published.
	altered bool
	// inDoubt is true if the outcome of the last change of the overrides is unknown. The
	// journal may store it at any later time.
	inDoubt bool
}

// stream returns the name that the stream of the entry in a slot last had.
func (e entry) stream(slot metastore.Slot) string { return cmp.Or(e.KeptFrom, slot.Stream) }

// asKept returns the slot and the content of an entry whose topic has left its slot.
func (e entry) asKept(slot metastore.Slot) (metastore.Slot, entry) {
	e.KeptFrom = e.stream(slot)
	return metastore.KeptSlot(e.ID, slot.Number), e
}

// identify sets the entries of a survey, and the changes that store them. It removes the listings
// whose identity is ambiguous, or whose format is unknown.
func (c *Catalog) identify(ctx context.Context, s *survey) error {
	m := newMatcher(ctx, c.deps.Server, c.entries)
	matches, err := m.match(s.found)
	if err != nil {
		return err
	}
	s.entries = c.entries
	moved := map[metastore.Slot]entry{} // by their new slots
	var left []metastore.Slot
	ordinals := map[string]uint64{} // a new topic is in the same stream as the known ones beside it
	for i, f := range s.found {
		if e := c.entries[f.Slot]; matches[i].from == f.Slot && e.StreamOrdinal != 0 {
			ordinals[f.Slot.Stream] = e.StreamOrdinal
		}
	}
	for i, f := range s.found {
		e, known := c.entries[matches[i].from]
		if rivals := matches[i].rivals; rivals != nil {
			s.hidden[driver.Topic{Stream: f.At.Stream, Name: f.At.Name}] = m.ambiguity(rivals)
			continue
		}
		if matches[i].from == f.Slot && e.Created == f.created {
			continue
		}
		if known {
			left = append(left, matches[i].from)
		} else {
			e.ID, e.StreamOrdinal = newID(f.Listing), ordinals[f.Slot.Stream]
			adopted, err := c.adoptPending(f, e.ID)
			if err != nil {
				return err
			}
			if adopted == nil {
				if adopted, err = c.recoverFormat(ctx, s, f.Listing, e.ID); err != nil {
					s.hidden[driver.Topic{Stream: f.At.Stream, Name: f.At.Name}] = err // until a refresh succeeds
					continue
				}
			}
			s.changes = append(s.changes, adopted...)
		}
		// Without the run id, a recreated topic could be mistaken for the old one, or the
		// reverse. So an unreachable server fails the refresh.
		if e.Run, err = m.runID(); err != nil {
			return err
		}
		e.Created, e.Name, e.KeptFrom = f.created, f.At.Name, ""
		moved[f.Slot] = e
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.found = slices.DeleteFunc(s.found, func(f found) bool { return s.hidden[driver.Topic{Stream: f.At.Stream, Name: f.At.Name}] != nil })
	if len(moved) > 0 {
		s.entries = rearranged(c.entries, left, moved)
		s.changes = append(entryChanges(c.entries, s.entries), s.changes...)
	}
	return nil
}

// rearranged returns entries after some have left their slots, and some have moved in. An entry that
// loses its slot to another is kept.
func rearranged(entries map[metastore.Slot]entry, left []metastore.Slot, moved map[metastore.Slot]entry) map[metastore.Slot]entry {
	next := maps.Clone(entries)
	for _, slot := range left {
		delete(next, slot)
	}
	for slot, e := range moved {
		if displaced, ok := next[slot]; ok {
			keptSlot, kept := displaced.asKept(slot)
			next[keptSlot] = kept
		}
		next[slot] = e
	}
	return next
}

// entryChanges returns the changes that turn one set of entries into another. Deletions come last, so
// that no topic is without an entry if the changes take several commits.
func entryChanges(before, after map[metastore.Slot]entry) (changes []journal.Change) {
	for slot, e := range after {
		if e.TopicEntry != before[slot].TopicEntry {
			changes = append(changes, metastore.SetTopicEntry(slot, e.TopicEntry))
		}
	}
	for slot := range before {
		if _, ok := after[slot]; !ok {
			changes = append(changes, metastore.DeleteTopicEntry(slot))
		}
	}
	return changes
}

func newID(l Listing) uuid.UUID {
	b := binary.BigEndian.AppendUint64(nil, l.created)
	b = binary.BigEndian.AppendUint32(b, l.Slot.Number)
	return uuid.NewSHA1(namespace, append(b, l.Slot.Stream...))
}

// driftedTo reports whether a different created_at belongs to the same topic, because the
// server has restarted since.
func (e entry) driftedTo(created uint64, run string) bool {
	if created < e.Created || e.Run == run && run != "" {
		return false
	}
	if e.Run == "" || run == "" {
		return created-e.Created <= usualDrift
	}
	return created-e.Created <= maxDrift
}

// adoptPending returns the changes for a new topic if CreateTopic has announced it. They give
// it its overrides and format, and make it managed. With writer epochs, they also fence it from offset 0 on,
// because a late send to a deleted topic reaches any new topic of the same name.
func (c *Catalog) adoptPending(f found, id uuid.UUID) ([]journal.Change, error) {
	pending := metastore.PendingKey(f.At)
	overrides, err := c.deps.Meta.Overrides(pending)
	if overrides == nil || err != nil {
		return nil, err
	}
	format := overrides[topicconfig.Format]
	if format == topicconfig.FormatBatch && f.totals.messages > 0 && pending != metastore.PendingKey(c.created) {
		// The creation may have failed. No gateway has served this topic, so its messages are a
		// native client's, and the batch format would hide them.
		return []journal.Change{{Key: pending}}, nil
	}
	changes := []journal.Change{metastore.SetOverrides(id, topicconfig.WithFormat(overrides, "")), metastore.SetManaged(id), {Key: pending}}
	if format != "" {
		changes = append(changes, metastore.SetFormat(id, format))
	}
	if pending == metastore.PendingKey(c.created) {
		changes = append(changes, c.deps.Meta.SetDeclared(id, c.createdWith)...)
	}
	epoch, err := c.deps.Meta.Number(metastore.KeyCreation)
	if epoch != 0 {
		fences := fence.List{{Epoch: fence.Epoch(epoch)}}
		changes = append(changes, journal.Change{Key: metastore.TopicKey(metastore.KeyFences, id), Value: fences.Encode()})
	}
	return changes, err
}

// changeEntry changes the entry of a slot, if it has one; admin is held.
func (c *Catalog) changeEntry(slot metastore.Slot, change func(*entry)) {
	if e, ok := c.entries[slot]; ok {
		change(&e)
		c.entries[slot] = e
	}
}

// changeEntryOf is changeEntry for a topic whose entry a refresh may have moved to another slot.
func (c *Catalog) changeEntryOf(id uuid.UUID, change func(*entry)) {
	for slot, e := range c.entries {
		if e.ID == id {
			c.changeEntry(slot, change)
		}
	}
}
