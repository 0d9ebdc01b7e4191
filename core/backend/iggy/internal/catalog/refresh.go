package catalog

import (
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

// maxSurveys limits how often a refresh starts over because of new connections, beyond
// once for each of Deps.Connections, which are opened one after another.
const maxSurveys = 20

// survey is the topics that the server has now.
type survey struct {
	listings []Listing      // of the topics that Kafka clients see
	entries  []entry        // of each listing
	totals   []totals       // of each listing
	counts   map[string]int // of all topics, by stream
	changes  []journal.Change
}

// refreshLocked reads all topics and publishes them; admin is held. A new topic is
// published only once its entry is in the journal, because whatever is stored under its
// id must be found after the server's next restart.
func (c *Catalog) refreshLocked(ctx context.Context) error {
	began := time.Now()
	if err := c.loadDefaults(); err != nil {
		return err
	}
	s, err := c.survey(ctx)
	if err != nil {
		return err
	}
	if len(s.changes) > 0 {
		if err := c.deps.Meta.Commit(ctx, s.changes); err != nil {
			return err
		}
	}
	topics := make([]*Topic, len(s.listings))
	changes := Changes{}
	for _, e := range c.entries {
		if c.cache.get(e.ID) != nil {
			changes[e.ID] = nil
		}
	}
	for i, l := range s.listings {
		cached := c.cache.get(s.entries[i].ID)
		if topics[i], err = c.update(cached, l, s.entries[i]); err != nil {
			return err
		}
		if changes[s.entries[i].ID] = topics[i]; topics[i] == cached {
			delete(changes, cached.Info.ID)
		}
	}
	for i, t := range topics {
		t.totals.Store(&s.totals[i])
	}
	c.replaced = append(c.replaced, c.remember(s)...)
	if len(changes) > 0 {
		c.warnOfFlushSettings(topics)
		c.partitions.Update(changes)
		c.cache.apply(changes)
	}
	if publisher, ok := c.partitions.(*Publisher); ok {
		if err := publisher.publish(ctx); err != nil {
			return err
		}
	}
	c.cache.confirm(began, s.counts)
	return c.removeDeleted(ctx, s.listings)
}

// survey lists the topics and identifies them. A new entry combines two responses: the
// topic's created_at, and the server's run id. They are from the same process if no
// connection was made meanwhile. Otherwise the survey starts over.
func (c *Catalog) survey(ctx context.Context) (*survey, error) {
	for range maxSurveys + c.deps.Connections {
		generation := c.deps.Server.Generation()
		s, err := c.list(ctx)
		if err != nil {
			return nil, err
		}
		if err := c.identify(ctx, s); err != nil {
			return nil, err
		}
		if len(s.changes) == 0 || c.deps.Server.Generation() == generation {
			return s, nil
		}
	}
	return nil, fmt.Errorf("%w: connections to Iggy keep breaking", backend.ErrUnavailable)
}

// list returns a survey with listings and counts.
func (c *Catalog) list(ctx context.Context) (*survey, error) {
	s, hidden := &survey{counts: map[string]int{}}, map[driver.Topic]bool{}
	for _, stream := range c.deps.Names.Streams() {
		topics, err := c.deps.Server.Topics(ctx, stream)
		if err != nil && !driver.IsMissing(err) {
			return nil, err
		}
		s.counts[stream] = len(topics)
		for _, t := range topics {
			at := driver.Topic{Stream: stream, Name: t.Name}
			name, err := c.deps.Names.KafkaName(at)
			switch {
			case errors.Is(err, ErrNotMapped):
			case err != nil:
				if hidden[at] = true; !c.hidden[at] {
					c.deps.Log.Warn("an Iggy topic is hidden from Kafka clients",
						zap.String("stream", at.Stream), zap.String("topic", at.Name), zap.String("reason", err.Error()))
				}
			default:
				if c.caps.Incarnations != nil {
					at.Created = t.CreatedAt
				}
				s.listings = append(s.listings, Listing{
					At: at, Slot: metastore.Slot{Stream: stream, Number: t.Id},
					Retention: driver.Retention{Expiry: t.MessageExpiry, MaxSize: t.MaxTopicSize}, Durability: t.Durability,
					name: name, created: t.CreatedAt, partitions: int32(t.PartitionsCount), minSize: t.MinSize, segmentSize: t.SegmentSize, replicas: t.Replicas,
				})
				s.totals = append(s.totals, totals{signed(t.MessagesCount), signed(t.Size)})
			}
		}
	}
	c.hidden = hidden
	return s, nil
}

// update returns the cached topic if it is still right, and a new one otherwise. cached may be nil.
func (c *Catalog) update(cached *Topic, l Listing, e entry) (*Topic, error) {
	if cached == nil || cached.Listing != l || e.altered {
		return c.describe(l, e.ID)
	}
	if e.inDoubt {
		t, err := c.describe(l, e.ID)
		if err != nil || t.Managed != cached.Managed || !maps.Equal(t.Info.Overrides, cached.Info.Overrides) {
			return t, err
		}
	}
	return cached, nil
}

// describe combines a listing with the topic's stored overrides.
func (c *Catalog) describe(l Listing, id uuid.UUID) (*Topic, error) {
	stored, err := c.deps.Meta.Overrides(metastore.TopicKey(metastore.KeyConfigs, id))
	if err != nil {
		return nil, err
	}
	actual := l.Retention
	if wanted := retentionOf(c.deps.Configs.Resolve(stored), l.partitions); l.clamp(wanted).MaxSize == actual.MaxSize {
		actual.MaxSize = wanted.MaxSize // at most, the driver has raised it to the minimum
	}
	overrides := visibleOverrides(c.deps.Configs, stored, l.partitions, actual)
	_, managed := c.deps.Meta.Get(metastore.TopicKey(metastore.KeyManaged, id))
	return &Topic{
		Info: backend.Topic{
			Name: l.name, ID: id, Partitions: l.partitions,
			Overrides: overrides, Config: c.deps.Configs.Resolve(overrides),
		},
		Listing: l, Managed: managed, sizes: &sizeCache{}, totals: &latestTotals{},
	}, nil
}

// warnOfFlushSettings names the topics that newly ask for flushes and may not get them.
// It runs before the topics are published.
func (c *Catalog) warnOfFlushSettings(topics []*Topic) {
	var names []string
	for _, t := range topics {
		if !t.Info.Config.Flushes() || t.Durability == driver.DurabilitySynced {
			continue
		}
		if old := c.cache.get(t.Info.ID); old == nil || !old.Info.Config.Flushes() {
			names = append(names, t.Info.Name)
		}
	}
	switch {
	case names == nil:
	case c.caps.TopicDurability:
		c.deps.Log.Warn("flush.messages and flush.ms have no effect on an existing Iggy topic; recreate the topic with one of them, or with iggy.durability: fsync",
			zap.Strings("topics", names))
	default:
		c.deps.Log.Warn("flush.messages and flush.ms have no effect with Iggy; set system.partition.enforce_fsync = true and messages_required_to_save = 1 in the Iggy server instead",
			zap.Strings("topics", names))
	}
}

// removeDeleted removes the journal keys of deleted topics; admin is held, and the topics
// are not in the cache any more. After an error, the next refresh or start tries again.
func (c *Catalog) removeDeleted(ctx context.Context, listings []Listing) error {
	vacant, err := c.vacantSlots(ctx, listings)
	if err != nil || len(vacant)+len(c.replaced) == 0 {
		return err
	}
	ids := map[uuid.UUID]bool{}
	for _, slot := range vacant {
		c.changeEntry(slot, func(e *entry) { e.deleted = true })
		ids[c.entries[slot].ID] = true
	}
	for _, id := range c.replaced {
		ids[id] = true
	}
	if err := c.deps.Meta.RemoveTopics(ctx, ids, vacant); err != nil {
		return fmt.Errorf("remove the journal keys of deleted topics: %w", err)
	}
	for _, slot := range vacant {
		delete(c.entries, slot)
	}
	c.replaced = nil
	return nil
}

// vacantSlots returns the slots that have an entry but no topic. Committed offsets depend
// on the answer, so it lists the topics a second time, including hidden ones: the server
// also returns an empty list for a stream that it does not find.
func (c *Catalog) vacantSlots(ctx context.Context, listings []Listing) ([]metastore.Slot, error) {
	if len(listings) == len(c.entries) {
		return nil, nil
	}
	streams := c.deps.Names.Streams()
	vacant := map[metastore.Slot]bool{}
	for slot := range c.entries {
		// Entries of other streams are kept, in case those are served again.
		if slices.Contains(streams, slot.Stream) {
			vacant[slot] = true
		}
	}
	for _, l := range listings {
		delete(vacant, l.Slot)
	}
	if len(vacant) == 0 {
		return nil, nil
	}
	for _, stream := range streams {
		topics, err := c.deps.Server.Topics(ctx, stream)
		if err != nil && !driver.IsMissing(err) {
			return nil, err
		}
		for _, t := range topics {
			delete(vacant, metastore.Slot{Stream: stream, Number: t.Id})
		}
	}
	return slices.Collect(maps.Keys(vacant)), nil
}
