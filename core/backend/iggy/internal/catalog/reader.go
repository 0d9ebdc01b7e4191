package catalog

import (
	"context"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// maxAge is the age at which a lookup refreshes the cache.
	maxAge = time.Second
	// A refresh lists all topics. So if there are many, one that is found may be older: by agePerTopic, up to maxHitAge.
	agePerTopic, maxHitAge = 25 * time.Millisecond, 10 * time.Second
	// missAge is how long a topic that was not found counts as missing, and how long the error
	// of a refresh is reused. Clients that keep asking cost the server one request in this time.
	missAge = 100 * time.Millisecond
	// refreshWait is how long a lookup waits for a refresh before it uses the old cache.
	refreshWait = 200 * time.Millisecond
	// A refresh has hung if it fails after hangTime. That is remembered for hangMemory.
	hangTime, hangMemory = time.Second, 5 * time.Second
)

// Reader looks topics up in a cache, for a Catalog or a Subscriber. It is safe for concurrent use.
type Reader struct {
	server driver.Driver
	caps   driver.Capabilities
	tasks  *tasks.Group
	// refresh brings the cache up to date, and confirms it. Calls do not overlap.
	refresh func(context.Context) error
	// maxAge and missAge are the constants of those names, or what replaces them.
	maxAge, missAge time.Duration
	// failsFast limits the wait for a refresh to refreshWait if the one before it has hung.
	failsFast bool

	cache  cache
	sizing *semaphore.Weighted // one request for sizes at a time
}

func newReader(server driver.Driver, tasks *tasks.Group, refresh func(context.Context) error) *Reader {
	return &Reader{
		server: server, caps: server.Capabilities(), tasks: tasks, refresh: refresh,
		maxAge: maxAge, missAge: missAge, sizing: semaphore.NewWeighted(1),
		cache: cache{names: map[string]*Topic{}, ids: map[uuid.UUID]*Topic{}},
	}
}

// Cached returns the topics in the cache, sorted by name. The caller must not modify the slice.
func (c *Reader) Cached() []*Topic { return c.cache.all() }

// TopicCount returns the number of topics in a stream as of the last refresh, including those
// that Kafka clients do not see.
func (c *Reader) TopicCount(stream string) int { return c.cache.count(stream) }

// ReplicationFactor implements backend.TopicReplication.
func (c *Reader) ReplicationFactor(id uuid.UUID) (factor int16, perTopic bool) {
	if !c.caps.TopicReplicas {
		return 0, false
	}
	if t := c.cache.get(id); t != nil {
		factor = t.replicas
	}
	return factor, true
}

// TopicOf implements metastore.Topics.
func (c *Reader) TopicOf(p backend.Partition) (name string, exists bool) {
	t := c.cache.get(p.Topic)
	if t == nil || p.Index < 0 || p.Index >= t.Info.Partitions {
		return "", false
	}
	return t.Info.Name, true
}

// CheckPartition returns nil if a partition exists, without a request if it is cached. It
// returns backend.ErrUnknownTopic, backend.ErrUnknownPartition or the error of a refresh.
func (c *Reader) CheckPartition(ctx context.Context, p backend.Partition) error {
	t, err := c.lookup(ctx, p.Topic)
	if err != nil {
		return err
	}
	if p.Index >= t.Info.Partitions {
		// A native client may have added it.
		if err := c.Refresh(ctx, c.missesSince(ctx)); err != nil {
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
func (c *Reader) lookup(ctx context.Context, id uuid.UUID) (*Topic, error) {
	if id == uuid.Nil {
		return nil, backend.ErrUnknownTopic
	}
	t, invalidated, age := c.cache.byID(id)
	switch {
	case t == nil:
		invalidated = c.missesSince(ctx)
	case invalidated.IsZero():
		if c.outdatesHit(age) {
			c.refreshInBackground()
		}
		return t, nil
	}
	if err := c.Refresh(ctx, invalidated); err != nil {
		return nil, err
	}
	return c.cached(id)
}

// outdatesHit reports whether a cache of an age has to be refreshed, although it has the topic that is looked up.
func (c *Reader) outdatesHit(age time.Duration) bool {
	return age > c.maxAge && age > min(time.Duration(c.cache.size())*agePerTopic, maxHitAge)
}

// missesSince returns when a refresh must have begun to prove that a topic is missing. All lookups
// of one request share it.
func (c *Reader) missesSince(ctx context.Context) time.Time {
	return storage.Arrival(ctx).Add(-c.missAge)
}

// cached returns a topic from the cache, or backend.ErrUnknownTopic.
func (c *Reader) cached(id uuid.UUID) (*Topic, error) {
	if t := c.cache.get(id); t != nil {
		return t, nil
	}
	return nil, backend.ErrUnknownTopic
}

// Invalidate makes the next lookup of a topic wait for a refresh. Call it when the server
// does not know the topic or a partition, or when a log is not as expected.
func (c *Reader) Invalidate(id uuid.UUID) {
	c.cache.invalidate(id)
	c.refreshInBackground()
}

// Topic implements backend.Topics.
func (c *Reader) Topic(ctx context.Context, name string) (backend.Topic, error) {
	t := c.cache.byName(name)
	if t != nil && c.outdatesHit(c.cache.age()) {
		c.tryRefresh(ctx)
		t = c.cache.byName(name)
	}
	if t == nil {
		if err := c.Refresh(ctx, c.missesSince(ctx)); err != nil {
			return backend.Topic{}, err
		}
		if t = c.cache.byName(name); t == nil {
			return backend.Topic{}, backend.ErrUnknownTopic
		}
	}
	return t.Info, nil
}

// TopicByID implements backend.Topics.
func (c *Reader) TopicByID(ctx context.Context, id uuid.UUID) (backend.Topic, error) {
	if t, _, age := c.cache.byID(id); t != nil && c.outdatesHit(age) {
		c.tryRefresh(ctx)
	}
	t, err := c.lookup(ctx, id)
	if err != nil {
		return backend.Topic{}, err
	}
	return t.Info, nil
}

// AllTopics implements backend.Topics.
func (c *Reader) AllTopics(ctx context.Context) ([]backend.Topic, error) {
	if c.cache.age() > c.maxAge {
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
func (c *Reader) Recent(ctx context.Context) ([]*Topic, error) {
	if err := c.Refresh(ctx, time.Now().Add(-c.maxAge)); err != nil {
		return nil, err
	}
	return c.cache.all(), nil
}

// Refresh returns the result of a refresh that began at notBefore or later. Concurrent
// callers share one.
func (c *Reader) Refresh(ctx context.Context, notBefore time.Time) error {
	called := time.Now()
	for {
		r, err := c.cache.join(notBefore, c.server.Generation(), c.startRefresh)
		if r == nil {
			return err
		}
		var overdue <-chan time.Time
		if c.failsFast && r.follows != nil {
			overdue = time.After(time.Until(r.began.Add(refreshWait)))
		}
		select {
		case <-r.done:
		case <-overdue:
			return r.follows
		case <-ctx.Done():
			return ctx.Err()
		}
		if !r.began.Before(called) {
			return r.err
		}
	}
}

// refreshInBackground starts a refresh, unless one has just succeeded or failed.
func (c *Reader) refreshInBackground() {
	_, _ = c.cache.join(time.Now().Add(-c.missAge), c.server.Generation(), c.startRefresh)
}

// tryRefresh waits briefly for a refresh. The caller uses the cache either way.
func (c *Reader) tryRefresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	_ = c.Refresh(ctx, time.Now().Add(-c.maxAge))
}

func (c *Reader) startRefresh(r *refresh) bool {
	return c.tasks.Go(func(ctx context.Context) { c.cache.finish(r, c.refresh(ctx)) })
}
