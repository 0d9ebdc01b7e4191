// Package catalog maps Kafka topics to Iggy topics: their names, ids and configs.
//
// The catalog caches the server's list of topics. A known topic is served from the cache,
// also while Iggy is unreachable. An unknown one causes a refresh, because native clients
// can create, change and delete topics at any time.
package catalog

import (
	"context"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/diskguard"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/tasks"
	"github.com/iggykafka/gateway/core/topicconfig"
)

const (
	// maxAge is the age at which a lookup refreshes the cache.
	maxAge = time.Second
	// missAge is how long a topic that was not found counts as missing, and how long the error
	// of a refresh is reused. Clients that keep asking cost the server one request in this time.
	missAge = 100 * time.Millisecond
	// refreshWait is how long a lookup waits for a refresh before it uses the old cache.
	refreshWait = 200 * time.Millisecond
)

// Resolver returns the effective config for a topic's overrides.
type Resolver interface {
	Resolve(overrides map[string]string) topicconfig.Config
}

// Deps are the dependencies of a Catalog.
type Deps struct {
	Server  driver.Driver
	Meta    *metastore.Store
	Names   Names
	Configs Resolver
	Guard   *diskguard.Guard
	Tasks   *tasks.Group
	Log     *zap.Logger
	// Durability is that of new topics.
	Durability driver.Durability
	// Term, if set, fences new topics against the late writes of deleted ones.
	Term *fence.Term
	// Connections is how many connections Server may open.
	Connections int
}

// Partitions is the owner of the topics' partitions.
type Partitions interface {
	// Update receives all topics whenever one has changed, just before the catalog
	// publishes them. Calls do not overlap.
	Update(topics []*Topic)
	// Quiesce returns when no send to the topic is in flight, and blocks new ones until
	// release is called.
	Quiesce(ctx context.Context, topic uuid.UUID) (release func(), err error)
}

// Topic is a topic as last seen in Iggy. It is immutable; a change replaces it.
type Topic struct {
	Info backend.Topic
	Listing
	// Managed is true if the gateway applies the topic's cleanup.policy.
	Managed bool
	sizes   *sizeCache
	totals  *latestTotals
}

// Listing is what the server's list of topics says about one of them.
type Listing struct {
	At   driver.Topic
	Slot metastore.Slot
	// Retention is what the server applies.
	Retention  driver.Retention
	Durability driver.Durability

	name        string // in Kafka
	created     uint64 // µs
	partitions  int32
	minSize     uint64
	segmentSize uint64
	replicas    int16
}

// Catalog is the set of topics. It implements backend.Topics, and is safe for concurrent use.
type Catalog struct {
	deps       Deps
	caps       driver.Capabilities
	partitions Partitions
	cache      cache
	sizing     *semaphore.Weighted // one request for sizes at a time

	// admin is held during a topic change or a refresh, and guards the fields below. It is
	// a channel, so that the wait for it ends with a context.
	admin   chan struct{}
	entries map[metastore.Slot]entry
	hidden  map[driver.Topic]bool // topics that Kafka clients do not see
	// replaced has the topics whose slots other topics have taken, until their journal keys are removed.
	replaced []uuid.UUID
}

// New returns an empty catalog. Load fills it.
func New(deps Deps) *Catalog {
	return &Catalog{deps: deps, caps: deps.Server.Capabilities(), sizing: semaphore.NewWeighted(1), admin: make(chan struct{}, 1)}
}

// Load reads the topics for the first time, and removes what deleted topics have left in
// the journal. It returns the ids of all topics that the journal knows, including those in
// streams that are not served now. It can be repeated after an error.
func (c *Catalog) Load(ctx context.Context, partitions Partitions) ([]uuid.UUID, error) {
	stored, err := metastore.ReadTopicEntries(c.deps.Meta)
	if err != nil {
		return nil, err
	}
	c.partitions, c.entries = partitions, make(map[metastore.Slot]entry, len(stored))
	for slot, e := range stored {
		c.entries[slot] = entry{TopicEntry: e}
	}
	if err := c.refreshLocked(ctx); err != nil {
		return nil, err
	}
	ids := make([]uuid.UUID, 0, len(c.entries))
	for _, e := range c.entries {
		ids = append(ids, e.ID)
	}
	removed, err := c.deps.Meta.RemoveOrphans(ctx, ids)
	if removed > 0 && err == nil {
		c.deps.Log.Info("removed the journal keys of deleted topics", zap.Int("keys", removed))
	}
	return ids, err
}

// Cached returns the topics in the cache, sorted by name. The caller must not modify the slice.
func (c *Catalog) Cached() []*Topic { return c.cache.all() }

// TopicCount returns the number of topics in a stream as of the last refresh, including those
// that Kafka clients do not see.
func (c *Catalog) TopicCount(stream string) int { return c.cache.count(stream) }

// ReplicationFactor implements backend.TopicReplication.
func (c *Catalog) ReplicationFactor(id uuid.UUID) (factor int16, perTopic bool) {
	if !c.caps.TopicReplicas {
		return 0, false
	}
	if t := c.cache.get(id); t != nil {
		factor = t.replicas
	}
	return factor, true
}

// TopicOf implements metastore.Topics.
func (c *Catalog) TopicOf(p backend.Partition) (name string, exists bool) {
	t := c.cache.get(p.Topic)
	if t == nil || p.Index < 0 || p.Index >= t.Info.Partitions {
		return "", false
	}
	return t.Info.Name, true
}

// CheckPartition returns nil if a partition exists, without a request if it is cached. It
// returns backend.ErrUnknownTopic, backend.ErrUnknownPartition or the error of a refresh.
func (c *Catalog) CheckPartition(ctx context.Context, p backend.Partition) error {
	t, err := c.lookup(ctx, p.Topic)
	if err != nil {
		return err
	}
	if p.Index >= t.Info.Partitions {
		// A native client may have added it.
		if err := c.Refresh(ctx, time.Now().Add(-missAge)); err != nil {
			return err
		}
		if t = c.cache.get(p.Topic); t == nil {
			return backend.ErrUnknownTopic
		}
	}
	if p.Index < 0 || p.Index >= t.Info.Partitions {
		return backend.ErrUnknownPartition
	}
	return nil
}

// lookup returns a cached topic at once, and refreshes a stale cache in the background.
// For an unknown or invalidated topic it waits for a refresh.
func (c *Catalog) lookup(ctx context.Context, id uuid.UUID) (*Topic, error) {
	if id == uuid.Nil {
		return nil, backend.ErrUnknownTopic
	}
	t, invalidated, stale := c.cache.byID(id)
	switch {
	case t == nil:
		invalidated = time.Now().Add(-missAge)
	case invalidated.IsZero():
		if stale {
			c.refreshInBackground()
		}
		return t, nil
	}
	if err := c.Refresh(ctx, invalidated); err != nil {
		return nil, err
	}
	return c.cached(id)
}

// cached returns a topic from the cache, or backend.ErrUnknownTopic.
func (c *Catalog) cached(id uuid.UUID) (*Topic, error) {
	if t := c.cache.get(id); t != nil {
		return t, nil
	}
	return nil, backend.ErrUnknownTopic
}

// Invalidate makes the next lookup of a topic wait for a refresh. Call it when the server
// does not know the topic or a partition, or when a log is not as expected.
func (c *Catalog) Invalidate(id uuid.UUID) {
	c.cache.invalidate(id)
	c.refreshInBackground()
}

// Topic implements backend.Topics.
func (c *Catalog) Topic(ctx context.Context, name string) (backend.Topic, error) {
	t := c.cache.byName(name)
	if t != nil && c.cache.age() > maxAge {
		c.tryRefresh(ctx)
		t = c.cache.byName(name)
	}
	if t == nil {
		if err := c.Refresh(ctx, time.Now().Add(-missAge)); err != nil {
			return backend.Topic{}, err
		}
		if t = c.cache.byName(name); t == nil {
			return backend.Topic{}, backend.ErrUnknownTopic
		}
	}
	return t.Info, nil
}

// TopicByID implements backend.Topics.
func (c *Catalog) TopicByID(ctx context.Context, id uuid.UUID) (backend.Topic, error) {
	if t, _, stale := c.cache.byID(id); t != nil && stale {
		c.tryRefresh(ctx)
	}
	t, err := c.lookup(ctx, id)
	if err != nil {
		return backend.Topic{}, err
	}
	return t.Info, nil
}

// AllTopics implements backend.Topics.
func (c *Catalog) AllTopics(ctx context.Context) ([]backend.Topic, error) {
	if c.cache.age() > maxAge {
		c.tryRefresh(ctx)
	}
	topics := c.cache.all()
	infos := make([]backend.Topic, len(topics))
	for i, t := range topics {
		infos[i] = t.Info
	}
	return infos, nil
}

// Recent returns the topics as they were at most a second ago. The caller must not modify
// the slice.
func (c *Catalog) Recent(ctx context.Context) ([]*Topic, error) {
	if err := c.Refresh(ctx, time.Now().Add(-maxAge)); err != nil {
		return nil, err
	}
	return c.cache.all(), nil
}

// Refresh returns the result of a refresh that began at notBefore or later. Concurrent
// callers share one.
func (c *Catalog) Refresh(ctx context.Context, notBefore time.Time) error {
	called := time.Now()
	for {
		r, err := c.cache.join(notBefore, c.deps.Server.Generation(), c.startRefresh)
		if r == nil {
			return err
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		if !r.began.Before(called) {
			return r.err
		}
	}
}

// refreshInBackground starts a refresh, unless one has just succeeded or failed.
func (c *Catalog) refreshInBackground() {
	_, _ = c.cache.join(time.Now().Add(-missAge), c.deps.Server.Generation(), c.startRefresh)
}

// tryRefresh waits briefly for a refresh. The caller uses the cache either way.
func (c *Catalog) tryRefresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	_ = c.Refresh(ctx, time.Now().Add(-maxAge))
}

func (c *Catalog) startRefresh(r *refresh) bool {
	return c.deps.Tasks.Go(func(ctx context.Context) {
		err := c.lock(ctx)
		if err == nil {
			err = c.refreshLocked(ctx)
			c.unlock()
		}
		c.cache.finish(r, err)
	})
}

func (c *Catalog) lock(ctx context.Context) error {
	select {
	case c.admin <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *Catalog) unlock() { <-c.admin }
