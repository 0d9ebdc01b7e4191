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

// maxSurveys limits how often a refresh starts over because of new connections, beyond
// once for each of Deps.Connections, which are opened one after another.
const maxSurveys = 20

// errNoPartitions hides a topic that Kafka cannot have. Kafka's tools fail for all topics if one is listed.
var errNoPartitions = errors.New("it has no partitions; add one with Iggy's tools, or delete the topic there")

// survey is the topics that the server has now.
type survey struct {
	found  []found                // the topics that Kafka clients see
	hidden map[driver.Topic]error // why they do not see others
	counts map[string]int         // of all topics, by stream
	// streams returns the names of all streams. It sends at most one request.
	streams func() ([]string, error)
	// entries are those of the catalog once changes are stored.
	entries map[metastore.Slot]entry
	changes []journal.Change
}

// found is a topic in a survey.
type found struct {
	Listing
	totals totals
}

// refreshLocked reads all topics and publishes them; admin is held. A new topic is
// published only once its entry is in the journal, because whatever is stored under its
// id must be found after the server's next restart.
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

// warnOfHidden names the topics that Kafka clients have just ceased to see, or never saw.
func (c *Catalog) warnOfHidden(hidden map[driver.Topic]error) {
	for at, reason := range hidden {
		if c.hidden[at] == nil {
			c.deps.Log.Warn("an Iggy topic is hidden from Kafka clients",
				zap.String("stream", at.Stream), zap.String("topic", at.Name), zap.String("reason", reason.Error()))
		}
	}
	c.hidden = hidden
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

// list returns a survey without entries.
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
			case errors.Is(err, ErrNotMapped), driver.IsStaged(t.Name):
			case err != nil:
				s.hidden[at] = err
			case unfinished && before == nil: // CreateTopic publishes it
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

// update returns the cached topic if it is still right, and a new one otherwise. cached may be nil.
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

// describe combines a listing with the topic's stored overrides and format.
func (c *Catalog) describe(l Listing, id uuid.UUID) (*Topic, error) {
	stored, err := c.deps.Meta.Overrides(metastore.TopicKey(metastore.KeyConfigs, id))
	if err != nil {
		return nil, err
	}
	actual := l.Retention
	if wanted := retentionOf(c.deps.Configs.Resolve(stored), l.partitions); l.clamp(wanted).MaxSize == actual.MaxSize {
		actual.MaxSize = wanted.MaxSize // at most, the driver has raised it to the minimum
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
