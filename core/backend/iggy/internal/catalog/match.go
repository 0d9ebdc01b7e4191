package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
)

// This file decides which entry belongs to each topic that the server lists. Usually the topic is in the entry's slot
// and has the entry's created_at. The other cases are a renamed stream, which changes the slot, and a created_at that
// has drifted; see identity.go.

// likeness says whether a listed topic is the topic that an entry describes.
type likeness int

const (
	different likeness = iota
	unsure
	same
)

// match is the result for one listed topic. The zero value means that the topic is new.
type match struct {
	from metastore.Slot // the slot in which the topic's entry is stored now
	// rivals is set instead if the topic's identity is ambiguous. It has the slots of the entries that may be the
	// topic's.
	rivals []metastore.Slot
}

// matcher compares listed topics with entries. It asks the server only if created_at does not decide.
type matcher struct {
	entries map[metastore.Slot]entry
	drifts  bool                   // driver.Capabilities.CreationTimeDrifts
	runID   func() (string, error) // the server's driver.RunID; it asks at most once
	// ordinal returns the metastore.TopicEntry.StreamOrdinal for a stream, or 0 if the server refuses to tell.
	ordinal func(stream string) (uint64, error)
}

func newMatcher(ctx context.Context, server driver.Driver, entries map[metastore.Slot]entry) matcher {
	ordinals := map[string]uint64{}
	return matcher{
		entries: entries, drifts: server.Capabilities().CreationTimeDrifts,
		runID: sync.OnceValues(func() (string, error) { return driver.RunID(ctx, server) }),
		ordinal: func(name string) (uint64, error) {
			if _, asked := ordinals[name]; !asked {
				switch stream, err := server.Stream(ctx, name); {
				case err == nil:
					ordinals[name] = uint64(stream.Id) + 1
				case driver.Code(err) == 0:
					return 0, err
				default:
					ordinals[name] = 0
				}
			}
			return ordinals[name], nil
		},
	}
}

// match returns a match for each topic, in the same order. It gives no entry to two topics.
func (m matcher) match(topics []found) ([]match, error) {
	matches := make([]match, len(topics))
	taken := make(map[uuid.UUID]bool, len(topics))
	var others []int // the indexes of the topics that the first pass does not match
	// A topic that is still in its slot keeps that entry, whatever other entries resemble it.
	for i, t := range topics {
		switch like, err := m.compare(t.Slot, t.Listing); {
		case err != nil:
			return nil, err
		case like == same:
			matches[i].from, taken[m.entries[t.Slot].ID] = t.Slot, true
		default:
			others = append(others, i)
		}
	}
	if others == nil {
		return matches, nil
	}
	// Each other topic may belong to a remaining entry with the same topic number, whatever the entry's stream.
	free := map[uint32][]metastore.Slot{}
	for slot, e := range m.entries {
		if !taken[e.ID] && !e.deleted {
			// Old journals can have two entries with one ID. Only the first is a candidate.
			free[slot.Number], taken[e.ID] = append(free[slot.Number], slot), true
		}
	}
	claims := map[metastore.Slot]int{}
	for _, i := range others {
		var err error
		if matches[i], err = m.choose(free[topics[i].Slot.Number], topics[i].Listing); err != nil {
			return nil, err
		}
		claims[matches[i].from]++
	}
	// If several topics match the same entry, all of them are ambiguous.
	for _, i := range others {
		// The zero slot stands for no entry, and so does not count as a shared one.
		if from := matches[i].from; from != (metastore.Slot{}) && claims[from] > 1 {
			matches[i] = match{rivals: []metastore.Slot{from}}
		}
	}
	return matches, nil
}

// choose matches a topic against the entries in some slots. The match is certain if exactly one entry is the same.
func (m matcher) choose(slots []metastore.Slot, l Listing) (match, error) {
	// by has the slots, grouped by their likeness.
	var by [same + 1][]metastore.Slot
	for _, slot := range slots {
		like, err := m.compare(slot, l)
		if err != nil {
			return match{}, err
		}
		by[like] = append(by[like], slot)
	}
	if len(by[same]) == 1 {
		return match{from: by[same][0]}, nil
	}
	return match{rivals: append(by[same], by[unsure]...)}, nil
}

// compare reports whether a listed topic is the one that the entry in slot describes. Both have the same topic number.
func (m matcher) compare(slot metastore.Slot, l Listing) (likeness, error) {
	e, ok := m.entries[slot]
	if ok && e.Created == l.created {
		return same, nil
	}
	// The topic is different if the slot has no entry, or if no drift can explain the topic's created_at.
	if possible, err := m.mayBe(e, l.created); !ok || !possible {
		return different, err
	}
	// created_at differs, but may have drifted. The stream's number, the names and the size of the drift have to
	// decide.
	ordinal, err := m.ordinal(l.Slot.Stream)
	numbersKnown := ordinal != 0 && e.StreamOrdinal != 0
	sameStream := numbersKnown || e.stream(slot) == l.Slot.Stream // different numbers are the first case below
	creationTime := usualDrift + driftPerPartition*uint64(max(l.partitions, 0))
	switch {
	case err != nil, numbersKnown && ordinal != e.StreamOrdinal:
		return different, err
	case e.Name != "" && e.Name != l.At.Name: // it may have been renamed, or may be another topic
		return unsure, nil
	case slot == l.Slot:
		return same, nil
	case sameStream && l.created-e.Created <= creationTime:
		return same, nil
	}
	return unsure, nil
}

// mayBe reports whether a topic with the given created_at can be the entry's: the time is the same, or may have
// drifted.
func (m matcher) mayBe(e entry, created uint64) (bool, error) {
	if e.Created == created {
		return true, nil
	}
	if e.deleted || !m.drifts || created-e.Created > maxDrift { // an earlier time wraps around, and exceeds maxDrift
		return false, nil
	}
	run, err := m.runID()
	return err == nil && e.driftedTo(created, run), err
}

// ambiguity returns the error that tells an operator why a topic with these rivals is hidden, and what to do.
func (m matcher) ambiguity(rivals []metastore.Slot) error {
	var names []string
	for _, slot := range rivals {
		names = append(names, m.entries[slot].describe(slot))
	}
	slices.Sort(names)
	return fmt.Errorf("%w: it may or may not be %s; if it is, give it and its stream those names again until the gateway has served it, and otherwise %s",
		ErrAmbiguous, strings.Join(names, " or "), DiscardAdvice)
}
