package catalog

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// A topic's id is derived from its stream, its number and its created_at, so a recreated
// topic gets a new one. Some servers keep one created_at in memory and write another, later
// by as long as the creation took, to the log that they restart from. The journal's entry
// for the slot then preserves the id.

// maxDrift is the largest difference between the two values of a topic's created_at, if the
// server is known to have restarted. maxDriftUnverified applies if it does not tell.
const (
	maxDrift           = uint64(time.Minute / time.Microsecond)
	maxDriftUnverified = uint64(time.Second / time.Microsecond)
)

// namespace is the UUID namespace of topic ids.
var namespace = uuid.MustParse("6e9b6a5e-8f0b-4f56-9b5c-5d1d4ab9f6a1")

// entry is a stored entry, with what only this process knows about its topic.
type entry struct {
	metastore.TopicEntry
	// deleted is true if the topic is certainly gone, although the journal still has it.
	// Any later topic in the slot is another one, even after a restart of the server.
	deleted bool
	// altered is true if the stored overrides have changed since the topic was published.
	altered bool
	// inDoubt is true if the outcome of the last change of the overrides is unknown. The
	// journal may store it at any later time.
	inDoubt bool
}

// identify sets the entries of a survey, and the changes that store the new ones.
func (c *Catalog) identify(ctx context.Context, s *survey) error {
	runID := sync.OnceValues(func() (string, error) { return driver.RunID(ctx, c.deps.Server) })
	s.entries = make([]entry, len(s.listings))
	for i, l := range s.listings {
		e, known := c.entries[l.Slot]
		if known && e.Created == l.created {
			e.deleted = false
			s.entries[i] = e
			continue
		}
		// Without the run id, a recreated topic could be mistaken for the old one, or the
		// reverse. So an unreachable server fails the refresh.
		run, err := runID()
		if err != nil {
			return err
		}
		isNew := !known || e.deleted || !c.caps.CreationTimeDrifts || !e.driftedTo(l.created, run)
		if isNew {
			e = entry{TopicEntry: metastore.TopicEntry{ID: newID(l)}}
		}
		e.Created, e.Run = l.created, run
		s.entries[i], s.changes = e, append(s.changes, metastore.SetTopicEntry(l.Slot, e.TopicEntry))
		if isNew {
			adopted, err := c.adoptPending(l.At, e.ID)
			if err != nil {
				return err
			}
			s.changes = append(s.changes, adopted...)
		}
	}
	return nil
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
		return created-e.Created <= maxDriftUnverified
	}
	return created-e.Created <= maxDrift
}

// adoptPending returns the changes for a new topic if CreateTopic has announced it. They give
// it its overrides, and make it managed. With writer epochs, they also fence it from offset 0 on,
// because a late send to a deleted topic reaches any new topic of the same name.
func (c *Catalog) adoptPending(at driver.Topic, id uuid.UUID) ([]journal.Change, error) {
	pending := metastore.PendingKey(at)
	overrides, err := c.deps.Meta.Overrides(pending)
	if overrides == nil || err != nil {
		return nil, err
	}
	changes := []journal.Change{metastore.SetOverrides(id, overrides), metastore.SetManaged(id), {Key: pending}}
	epoch, err := c.deps.Meta.Number(metastore.KeyCreation)
	if epoch != 0 {
		fences := fence.List{{Epoch: fence.Epoch(epoch)}}
		changes = append(changes, journal.Change{Key: metastore.TopicKey(metastore.KeyFences, id), Value: fences.Encode()})
	}
	return changes, err
}

// remember keeps the entries of a survey. It returns the ids of the topics whose slots
// other topics have taken.
func (c *Catalog) remember(s *survey) (replaced []uuid.UUID) {
	for i, l := range s.listings {
		e := s.entries[i]
		if old, ok := c.entries[l.Slot]; ok && old.ID != e.ID {
			replaced = append(replaced, old.ID)
		}
		e.altered = false
		c.entries[l.Slot] = e
	}
	return replaced
}

// changeEntry changes the entry of a slot, if it has one; admin is held.
func (c *Catalog) changeEntry(slot metastore.Slot, change func(*entry)) {
	if e, ok := c.entries[slot]; ok {
		change(&e)
		c.entries[slot] = e
	}
}
