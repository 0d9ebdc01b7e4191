package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// A survey starts over if the driver opens a connection meanwhile. That happens once for each of Deps.Connections while
// the pool fills. maxSurveys is how many attempts are allowed beyond those.
const maxSurveys = 20

// errNoPartitions is why a topic without partitions is hidden. Kafka cannot have such a topic, and Kafka's tools fail
// for all topics if one is listed.
var errNoPartitions = errors.New("it has no partitions; add one with Iggy's tools, or delete the topic there")

// survey is what one refresh has found. list fills in the topics, and identify then their entries.
type survey struct {
	found  []found                // the topics that Kafka clients see
	hidden map[driver.Topic]error // the other topics, and why they are hidden
	counts map[string]int         // the number of all topics, by stream
	// streams returns the names of all streams. It sends at most one request.
	streams func() ([]string, error)
	// entries replaces the catalog's entries once changes has been committed to the journal.
	entries map[metastore.Slot]entry
	changes []journal.Change
}

// found is a topic in a survey, with its totals.
type found struct {
	Listing
	totals totals
}

// refreshLocked lists all topics, and updates the cache. The caller holds admin, except for Load, which runs before
// anything else uses the catalog.
//
// A new topic is served only once its entry is in the journal. Otherwise it could get another ID after the server's
// next restart, and whatever was stored under the first ID would be lost.
func (c *Catalog) refreshLocked(ctx context.Context) error {
	began := time.Now()
	ctx = driver.WithCause(ctx, driver.CauseCatalog)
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
	c.entries = s.entries
	if err := c.recoverRewrites(ctx, s); err != nil {
		return err
	}
	c.warnOfHidden(s.hidden)
	topics := make([]*Topic, len(s.found))
	changes := Changes{}
	for _, t := range c.cache.all() {
		changes[t.Info.ID] = nil
	}
	for i, f := range s.found {
		e := c.entries[f.Slot]
		cached := c.cache.get(e.ID)
		if topics[i], err = c.update(cached, f.Listing, e); err != nil {
			return err
		}
		if cached == nil {
			topics[i].New = f.totals.messages == 0 && metastore.PendingKey(f.At) == metastore.PendingKey(c.created)
		}
		changes[e.ID] = topics[i]
		if topics[i] == cached {
			delete(changes, e.ID)
		}
	}
	c.finishSampling(topics)
	for i, t := range topics {
		t.totals.Store(new(s.found[i].totals))
		c.changeEntry(t.Slot, func(e *entry) { e.deleted, e.discarded, e.altered, e.reported = false, false, false, false })
	}
	if len(changes) > 0 {
		c.warnOfFlushSettings(topics)
		c.partitions.Update(changes)
		c.cache.apply(changes)
		c.reviewAt = time.Time{}
	}
	if publisher, ok := c.partitions.(*Publisher); ok {
		if err := publisher.publish(ctx); err != nil {
			return err
		}
	}
	c.cache.confirm(began, s.counts)
	c.outdated = false
	c.review(ctx)
	return c.removeDeleted(ctx)
}

// warnOfHidden logs the topics that were not hidden at the previous refresh, and remembers all for the next.
func (c *Catalog) warnOfHidden(hidden map[driver.Topic]error) {
	for at, reason := range hidden {
		if c.hidden[at] == nil {
			c.deps.Log.Warn("an Iggy topic is hidden from Kafka clients",
				zap.String("stream", at.Stream), zap.String("topic", at.Name), zap.String("reason", reason.Error()))
		}
	}
	c.hidden = hidden
}

// survey lists the topics and identifies them. An entry combines two responses, the topic's created_at and the server's
// run ID, which must come from the same server process. That is certain only if the driver has opened no connection in
// between. Otherwise a survey that would change the journal starts over.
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

// list asks the server for the topics of all configured streams. It returns a survey whose entries are not set yet.
func (c *Catalog) list(ctx context.Context) (*survey, error) {
	s := &survey{counts: map[string]int{}, hidden: map[driver.Topic]error{}}
	s.streams = sync.OnceValues(func() ([]string, error) { return c.deps.Server.StreamNames(ctx) })
	for _, stream := range c.deps.Names.Streams() {
		topics, err := c.deps.Server.Topics(ctx, stream)
		if err != nil && !driver.IsMissing(err) {
			return nil, err
		}
		s.counts[stream] = len(topics)
		for _, t := range topics {
			at := driver.Topic{Stream: stream, Name: t.Name}
			name, err := c.deps.Names.KafkaName(at)
			before, unfinished := c.unfinished[name]
			switch {
			case errors.Is(err, ErrNotMapped), driver.IsStaged(t.Name): // not a Kafka topic, or still under its temporary name
			case err != nil:
				s.hidden[at] = err
			case unfinished && before == nil: // CreateTopic is still waiting for its partitions
			case t.PartitionsCount == 0:
				s.hidden[at] = errNoPartitions
			default:
				if c.caps.Incarnations != nil {
					at.Created = t.CreatedAt
				}
				l := Listing{
					At: at, Slot: metastore.Slot{Stream: stream, Number: t.Id},
					Retention: driver.Retention{Expiry: t.MessageExpiry, MaxSize: t.MaxTopicSize}, Durability: t.Durability,
					name: name, created: t.CreatedAt, partitions: int32(t.PartitionsCount), minSize: t.MinSize, segmentSize: t.SegmentSize, replicas: t.Replicas,
				}
				// While GrowTopic is waiting for new partitions, the topic is shown as it was before.
				if unfinished && before.Slot == l.Slot {
					l.partitions = min(l.partitions, before.partitions)
					l.Retention.MaxSize = before.Retention.MaxSize // it was raised for the new partitions
				}
				s.found = append(s.found, found{l, totals{signed(t.MessagesCount), signed(t.Size)}})
			}
		}
	}
	return s, nil
}

// update returns the cached Topic if that is still right, and builds a new one otherwise. cached may be nil.
func (c *Catalog) update(cached *Topic, l Listing, e entry) (*Topic, error) {
	if cached == nil || cached.Listing != l || e.altered {
		return c.describe(l, e.ID)
	}
	if e.inDoubt {
		t, err := c.describe(l, e.ID)
		if err != nil || t.Managed != cached.Managed || !maps.Equal(t.Info.Overrides, cached.Info.Overrides) || !slices.Equal(t.Info.Undeclared, cached.Info.Undeclared) {
			return t, err
		}
	}
	return cached, nil
}

// describe builds a Topic from a listing, and from the overrides and the format that the journal has for it.
func (c *Catalog) describe(l Listing, id uuid.UUID) (*Topic, error) {
	stored, err := c.deps.Meta.Overrides(metastore.TopicKey(metastore.KeyConfigs, id))
	if err != nil {
		return nil, err
	}
	actual := l.Retention
	if wanted := retentionOf(c.deps.Configs.Resolve(stored), l.partitions); l.clamp(wanted).MaxSize == actual.MaxSize {
		// If Iggy's limit differs only because it was raised to the server's minimum, clients see the configured value.
		actual.MaxSize = wanted.MaxSize
	}
	format, err := metastore.ReadFormat(c.deps.Meta, id)
	if err != nil {
		return nil, err
	}
	declared := c.deps.Meta.Declared(id)
	if format == "" && declared[topicconfig.Format] != "" {
		format = topicconfig.FormatRecord
	}
	overrides := topicconfig.WithFormat(visibleOverrides(c.deps.Configs, stored, l.partitions, actual), format)
	_, managed := c.deps.Meta.Get(metastore.TopicKey(metastore.KeyManaged, id))
	return &Topic{
		Info: backend.Topic{
			Name: l.name, ID: id, Partitions: l.partitions,
			Overrides: overrides, Undeclared: undeclared(overrides, declared), Config: c.deps.Configs.Resolve(overrides),
		},
		Listing: l, Managed: managed, sizes: &sizeCache{}, totals: &latestTotals{},
	}, nil
}

// warnOfFlushSettings logs the topics whose configs have begun to ask for flushes that Iggy may not make. It compares
// them with the cache, so it must run before that is updated.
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
