package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// A topic disappears when it is deleted, but also when its stream is renamed or the configuration
// no longer covers it. Its state is removed only if the gateway has deleted the topic, if an operator
// discards the state, or if the stream that has the number of the topic's stream lacks the topic.
// That is either the same stream, or one that got the number after the other was deleted.

// reviewInterval is the time between two reviews while no topic changes.
const reviewInterval = time.Minute

// DiscardAdvice tells an operator how to call Catalog.Discard.
const DiscardAdvice = "discard the kept state with `kafka-gateway topics delete " + backend.KeptPrefix + "ID`"

// ErrAmbiguous is why a topic is hidden that may or may not be one whose state is kept.
var ErrAmbiguous = errors.New("its identity is ambiguous")

// describe names the topic of the entry in a slot for an operator.
func (e entry) describe(slot metastore.Slot) string {
	return fmt.Sprintf("%s/%s (%s%s)", e.stream(slot), cmp.Or(e.Name, fmt.Sprint("#", slot.Number)), backend.KeptPrefix, e.ID)
}

// census is all topics of a stream, including those that Kafka clients do not see.
type census struct {
	ordinal uint64
	topics  map[uint32]driver.TopicInfo // by number
}

// errNoCensus is for a stream that was changed during takeCensus.
var errNoCensus = errors.New("the stream is changing")

// takeCensus makes sure that the list belongs to the stream's number and is complete. The server
// also returns an empty list for a name that it does not find.
func (c *Catalog) takeCensus(ctx context.Context, name string) (census, error) {
	before, err := c.deps.Server.Stream(ctx, name)
	if err != nil {
		return census{}, err
	}
	topics, err := c.deps.Server.Topics(ctx, name)
	if err != nil {
		return census{}, err
	}
	after, err := c.deps.Server.Stream(ctx, name)
	if err != nil || after.Id != before.Id || int(before.TopicsCount) != len(topics) || int(after.TopicsCount) != len(topics) {
		return census{}, cmp.Or(err, errNoCensus)
	}
	found := census{uint64(after.Id) + 1, make(map[uint32]driver.TopicInfo, len(topics))}
	for _, t := range topics {
		found.topics[t.Id] = t
	}
	return found, nil
}

// review completes the entries with what later matches need, and decides which absent topics are
// deleted; admin is held. After an error, a refresh tries again soon.
func (c *Catalog) review(ctx context.Context) {
	if time.Now().Before(c.reviewAt) {
		return
	}
	c.reviewAt = time.Now().Add(maxAge)
	c.createBaseStreams(ctx)
	generation := c.deps.Server.Generation()
	streams, complete := c.takeCensuses(ctx)
	m, next := newMatcher(ctx, c.deps.Server, c.entries), make(map[metastore.Slot]entry, len(c.entries))
	for slot, e := range c.entries {
		served := c.cache.get(e.ID)
		if served != nil && served.Slot != slot {
			continue // release 0.4.0 has given the topic a second entry
		}
		atHome, err := e.update(slot, streams, m)
		if err != nil {
			return
		}
		e.deleted = e.deleted && served == nil
		// Release 0.4.0 would take a vacant slot for a deletion.
		if served == nil && !atHome && !e.deleted && slices.Contains(c.deps.Names.Streams(), slot.Stream) {
			slot, e = e.asKept(slot)
		}
		next[slot] = e
	}
	// The run id must be that of the process which has listed the topics.
	if m.drifts && c.deps.Server.Generation() != generation || c.deps.Meta.CommitAll(ctx, entryChanges(c.entries, next)) != nil {
		return
	}
	c.entries = next
	c.reportKept()
	if complete {
		c.reviewAt = time.Now().Add(reviewInterval)
	}
}

// takeCensuses returns the streams that review needs, by name. It leaves out those that the server
// does not show. complete is false if it may show more at another attempt.
func (c *Catalog) takeCensuses(ctx context.Context) (streams map[string]census, complete bool) {
	needed := map[string]bool{}
	for slot, e := range c.entries {
		if t := c.cache.get(e.ID); !e.deleted && (t == nil || e.StreamOrdinal == 0 || e.Name != t.At.Name) {
			needed[e.stream(slot)] = true
		}
	}
	streams, complete = map[string]census{}, true
	for name := range needed {
		found, err := c.takeCensus(ctx, name)
		if err == nil {
			streams[name] = found
		}
		complete = complete && (err == nil || driver.Code(err) != 0)
	}
	return streams, complete
}

// update records what censuses show of the entry in a slot. atHome is true if the stream of the same
// name may have its topic.
func (e *entry) update(slot metastore.Slot, streams map[string]census, m matcher) (atHome bool, _ error) {
	for name, s := range streams {
		t, present := s.topics[slot.Number]
		if present {
			var err error
			if present, err = m.mayBe(*e, t.CreatedAt); err != nil {
				return false, err
			}
		}
		switch home := name == slot.Stream; {
		case !present:
			e.deleted = e.deleted || s.ordinal == e.StreamOrdinal
		case t.CreatedAt == e.Created && home:
			e.Name, e.StreamOrdinal, atHome = t.Name, s.ordinal, true
		case home:
			atHome = true
		}
	}
	return atHome, nil
}

// reportKept logs the topics whose state has begun to be kept.
func (c *Catalog) reportKept() {
	var names []string
	for slot, e := range c.entries {
		if c.cache.get(e.ID) == nil && !e.deleted && !e.deleting && !e.reported {
			names = append(names, e.describe(slot))
			c.changeEntry(slot, func(e *entry) { e.reported = true })
		}
	}
	if names != nil {
		slices.Sort(names)
		c.deps.Log.Warn("some topics have disappeared without proof of their deletion, so their offsets, configs and transactions are kept; if they will not return, "+DiscardAdvice,
			zap.Strings("topics", names))
	}
}

// removeDeleted removes the journal keys of deleted topics; admin is held, and the topics
// are not in the cache any more. After an error, the next refresh or start tries again.
func (c *Catalog) removeDeleted(ctx context.Context) error {
	ids := map[uuid.UUID]bool{}
	var slots []metastore.Slot
	for slot, e := range c.entries {
		if e.deleted && !e.deleting && c.cache.get(e.ID) == nil {
			if err := c.deleteBases(ctx, slot, e); err != nil {
				return err
			}
			ids[e.ID], slots = true, append(slots, slot)
		}
	}
	if slots == nil {
		return nil
	}
	if err := c.deps.Meta.RemoveTopics(ctx, ids, slots); err != nil {
		return fmt.Errorf("remove the journal keys of deleted topics: %w", err)
	}
	maps.DeleteFunc(c.entries, func(_ metastore.Slot, e entry) bool { return e.deleted && !e.deleting })
	return nil
}

// Discard implements backend.KeptTopics.
func (c *Catalog) Discard(ctx context.Context, id uuid.UUID, principal string) error {
	if err := c.lock(ctx); err != nil {
		return err
	}
	defer c.unlock()
	if err := c.refreshLocked(ctx); err != nil { // the topic may have just returned
		return err
	}
	if c.cache.get(id) != nil || !c.deps.Meta.HasTopic(id) {
		return backend.ErrUnknownTopic
	}
	for slot, e := range c.entries {
		if e.ID == id {
			c.deps.Log.Warn("an operator discards the kept state of a topic", zap.String("topic", e.describe(slot)), zap.String("principal", principal))
			c.changeEntry(slot, func(e *entry) { e.deleted, e.discarded = true, true })
		}
	}
	return c.removeDeleted(ctx)
}

// Absences describes the topics that a gateway would not serve, although the journal has or may have
// their state. It changes nothing.
func Absences(ctx context.Context, server driver.Driver, names Names, view journal.View) (kept []string, ambiguous map[driver.Topic]error, err error) {
	c := New(Deps{Server: server, Names: names})
	if c.entries, err = readEntries(view); err != nil {
		return nil, nil, err
	}
	s, err := c.list(ctx)
	if err != nil {
		return nil, nil, err
	}
	m := newMatcher(ctx, server, c.entries)
	matches, err := m.match(s.found)
	served, ambiguous := map[uuid.UUID]bool{}, map[driver.Topic]error{}
	for i, match := range matches {
		served[c.entries[match.from].ID] = true
		if match.rivals != nil {
			ambiguous[s.found[i].At] = m.ambiguity(match.rivals)
		}
	}
	for slot, e := range c.entries {
		if !served[e.ID] {
			kept = append(kept, e.describe(slot))
		}
	}
	return kept, ambiguous, err
}
