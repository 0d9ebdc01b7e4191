package catalog

import (
	"bytes"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/internal/topicdefaults"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// Statistics are the counts and totals of the controller's last refresh. They change too often to be stored in the
// journal, so a Subscriber gets them in the response to its call.
type Statistics struct {
	// Counts has the number of topics in each stream.
	Counts map[string]int
	// Totals has the messages and bytes of each topic, if they were requested.
	Totals map[uuid.UUID][2]int64
}

// ForSubscriber handles a Subscriber's call in the controller; see SubscriberDeps.Refresh. It refreshes the catalog,
// which publishes any changes, unless that has just happened.
func (c *Catalog) ForSubscriber(ctx context.Context, withTotals bool) (Statistics, error) {
	if err := c.Refresh(ctx, time.Now().Add(-missAge)); err != nil {
		return Statistics{}, err
	}
	s := Statistics{Counts: map[string]int{}}
	for _, stream := range c.deps.Names.Streams() {
		s.Counts[stream] = c.cache.count(stream)
	}
	if withTotals {
		s.Totals = map[uuid.UUID][2]int64{}
		for _, t := range c.cache.all() {
			messages, bytes := t.Totals()
			s.Totals[t.Info.ID] = [2]int64{messages, bytes}
		}
	}
	return s, nil
}

// SubscriberDeps are the dependencies of a Subscriber.
type SubscriberDeps struct {
	// Server is asked only for sizes.
	Server  driver.Driver
	Meta    *metastore.Store
	Configs Resolver
	Guard   *diskguard.Guard
	Tasks   *tasks.Group
	// Refresh calls ForSubscriber on the controller, and then waits until Load has been called for
	// everything that the controller has published.
	Refresh func(ctx context.Context, withTotals bool) (Statistics, error)
}

// Subscriber gives a gateway the topics that the controller's Publisher has stored in the journal. It writes nothing. A
// known topic is served from memory, even while there is no controller. An unknown one counts as missing only after the
// controller has confirmed that.
type Subscriber struct {
	*Finder
	deps SubscriberDeps
	// loaded has the encoded descriptions from which the cached topics were built. Only Load uses it.
	loaded map[uuid.UUID][]byte
}

// NewSubscriber returns a subscriber without topics.
func NewSubscriber(deps SubscriberDeps) *Subscriber {
	s := &Subscriber{deps: deps, loaded: map[uuid.UUID][]byte{}}
	s.Finder = newFinder(deps.Server, deps.Tasks, func(ctx context.Context) error { return s.ask(ctx, false) })
	s.maxAge = math.MaxInt64 // a cached topic never gets too old, because Load brings every change
	// A miss always needs a call to the controller: the client may have just learned of the topic from another gateway.
	s.missAge = 0
	s.failsFast = true
	return s
}

// RefreshTotals brings the topics and their totals up to date.
func (s *Subscriber) RefreshTotals(ctx context.Context) error { return s.ask(ctx, true) }

// ask has the controller refresh its catalog, and waits until the cache has the result.
func (s *Subscriber) ask(ctx context.Context, withTotals bool) error {
	began := time.Now()
	stats, err := s.deps.Refresh(ctx, withTotals)
	if err != nil {
		return err
	}
	s.cache.confirm(began, stats.Counts)
	for id, sums := range stats.Totals {
		if t := s.cache.get(id); t != nil {
			t.totals.Store(&totals{messages: sums[0], bytes: sums[1]})
		}
	}
	return nil
}

// Load updates the cache after the given journal keys have changed. It reads the topics whose description or
// assignments are among the keys, or all topics if keys is nil. It passes those topics to update just before lookups
// see them. It does no I/O, and calls must not overlap.
//
// A topic's assignments name the leaders of its partitions. The cache does not hold them, but update has to open and
// close partitions when they change. So update also gets a topic of which only the assignments have changed.
func (s *Subscriber) Load(keys []string, update func(Changes)) error {
	// If Iggy has failed to save a topic change, every gateway must stop writing. Only the controller changes topics,
	// and so only it sees that failure. It tells the others through KeyUnsaved.
	_, unsaved := s.deps.Meta.Get(metastore.KeyUnsaved)
	s.deps.Guard.ControllerUnsaved.Store(unsaved)
	newDefaults, err := s.loadDefaults(keys)
	if err != nil {
		return err
	}
	stored := s.read(keys, keys == nil || newDefaults)
	changes := Changes{}
	for id, value := range stored {
		if changes[id], err = s.topicOf(id, value, newDefaults); err != nil {
			return err
		}
	}
	for id, value := range stored {
		s.loaded[id] = value
		if value == nil {
			delete(s.loaded, id)
		}
	}
	update(changes)
	s.cache.apply(changes)
	return nil
}

// loadDefaults applies the journal's topic defaults if keys is nil or has their key. It reports whether they have
// changed.
func (s *Subscriber) loadDefaults(keys []string) (changed bool, _ error) {
	if keys != nil && !slices.Contains(keys, metastore.EntryPrefix(topicdefaults.Kind)+topicdefaults.Name) {
		return false, nil
	}
	defaults, _ := s.deps.Meta.Entry(topicdefaults.Kind, topicdefaults.Name)
	return topicdefaults.Load(s.deps.Configs, defaults)
}

// topicOf returns the Topic for an encoded description, or nil if value is nil. It returns the cached Topic if neither
// the description nor the defaults have changed.
func (s *Subscriber) topicOf(id uuid.UUID, value []byte, newDefaults bool) (*Topic, error) {
	if value == nil {
		return nil, nil
	}
	cached := s.cache.get(id)
	if !newDefaults && bytes.Equal(value, s.loaded[id]) {
		return cached, nil
	}
	t, err := decodeDescription(id, value, s.deps.Configs)
	if err == nil && cached != nil {
		t.totals = cached.totals // a description has no totals
	}
	return t, err
}

// read returns the encoded descriptions of the topics whose description or assignments are among keys, and with all, of
// every topic. The value is nil for a topic that has no description.
func (s *Subscriber) read(keys []string, all bool) map[uuid.UUID][]byte {
	stored := map[uuid.UUID][]byte{}
	for _, key := range keys {
		if strings.HasPrefix(key, metastore.KeyDescription) || strings.HasPrefix(key, metastore.KeyAssignment) {
			p, _ := metastore.SplitTopicKey(key)
			stored[p.Topic], _ = s.deps.Meta.Get(metastore.TopicKey(metastore.KeyDescription, p.Topic))
		}
	}
	if all {
		for id := range s.loaded {
			stored[id] = nil
		}
		for key := range s.deps.Meta.Scan(metastore.KeyAssignment) { // a new topic has assignments before it has a description
			p, _ := metastore.SplitTopicKey(key)
			stored[p.Topic] = nil
		}
		maps.Insert(stored, descriptions(s.deps.Meta))
	}
	return stored
}
