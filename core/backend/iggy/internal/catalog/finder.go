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
	// maxAge is the age of the cache at which a lookup refreshes it.
	maxAge = time.Second
	// A refresh lists all topics, so its cost grows with their number. If a lookup finds its topic, it therefore
	// accepts a cache that is agePerTopic old for each topic, up to maxHitAge. With 200 topics, that is 5 s.
	agePerTopic, maxHitAge = 25 * time.Millisecond, 10 * time.Second
	// missAge is how long a topic that was not found counts as missing, and how long the error
	// of a refresh is reused. Clients that keep asking cost the server one request in this time.
	missAge = 100 * time.Millisecond
	// refreshWait is how long a lookup waits for a refresh before it uses the old cache.
	refreshWait = 200 * time.Millisecond
	// A refresh counts as hung if it takes at least hangTime and then fails. That is remembered for hangMemory.
	hangTime, hangMemory = time.Second, 5 * time.Second
)

// Finder looks topics up in a cache, and decides when the cache needs a refresh. Both Catalog and Subscriber embed one,
// and supply the refresh. It is safe for concurrent use.
type Finder struct {
	server driver.Driver
	caps   driver.Capabilities
	tasks  *tasks.Group
	// refresh brings the cache up to date, and calls cache.confirm. The Finder runs one at a time.
	refresh func(context.Context) error
	// maxAge and missAge are the constants of those names in a Catalog. A Subscriber has other values.
	maxAge, missAge time.Duration
	// failsFast is for when the previous refresh has hung. Callers then wait only refreshWait for the next, and get the
	// previous error after that.
	failsFast bool

	cache  cache
	sizing *semaphore.Weighted // one request for sizes at a time
}

func newFinder(server driver.Driver, tasks *tasks.Group, refresh func(context.Context) error) *Finder {
	return &Finder{
		server: server, caps: server.Capabilities(), tasks: tasks, refresh: refresh,
		maxAge: maxAge, missAge: missAge, sizing: semaphore.NewWeighted(1),
		cache: cache{names: map[string]*Topic{}, ids: map[uuid.UUID]*Topic{}},
	}
}

// Cached returns the topics in the cache, sorted by name. The caller must not modify the slice.
func (c *Finder) Cached() []*Topic { return c.cache.all() }

// TopicCount returns the number of topics in a stream as of the last refresh, including those
// that Kafka clients do not see.
func (c *Finder) TopicCount(stream string) int { return c.cache.count(stream) }

// ReplicationFactor implements backend.Replication.
func (c *Finder) ReplicationFactor(id uuid.UUID) (factor int16, perTopic bool) {
	if !c.caps.TopicReplicas {
		return 0, false
	}
	if t := c.cache.get(id); t != nil {
		factor = t.replicas
	}
	return factor, true
}

// TopicOf implements metastore.Topics.
func (c *Finder) TopicOf(p backend.Partition) (name string, exists bool) {
	t := c.cache.get(p.Topic)
	if t == nil || p.Index < 0 || p.Index >= t.Info.Partitions {
		return "", false
	}
	return t.Info.Name, true
}

// CheckPartition returns nil if a partition exists, without a request if it is cached. It
// returns backend.ErrUnknownTopic, backend.ErrUnknownPartition or the error of a refresh.
func (c *Finder) CheckPartition(ctx context.Context, p backend.Partition) error {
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
func (c *Finder) lookup(ctx context.Context, id uuid.UUID) (*Topic, error) {
	if id == uuid.Nil {
		return nil, backend.ErrUnknownTopic
	}
	t, invalidated, age := c.cache.byID(id)
	switch {
	case t == nil:
		invalidated = c.missesSince(ctx)
	// The topic is cached, and nobody has invalidated it.
	case invalidated.IsZero():
		if c.tooOldForHit(age) {
			c.refreshInBackground()
		}
		return t, nil
	}
	if err := c.Refresh(ctx, invalidated); err != nil {
		return nil, err
	}
	return c.cached(id)
}

// tooOldForHit reports whether a cache of this age needs a refresh even for a lookup that finds its topic.
func (c *Finder) tooOldForHit(age time.Duration) bool {
	return age > c.maxAge && age > min(time.Duration(c.cache.size())*agePerTopic, maxHitAge)
}

// missesSince returns the time from which a refresh proves that a topic is missing. It counts from the request's
// arrival, so that one refresh serves all lookups of a request that names many unknown topics.
func (c *Finder) missesSince(ctx context.Context) time.Time {
	return storage.Arrival(ctx).Add(-c.missAge)
}

// cached returns a topic from the cache, or backend.ErrUnknownTopic.
func (c *Finder) cached(id uuid.UUID) (*Topic, error) {
	if t := c.cache.get(id); t != nil {
		return t, nil
	}
	return nil, backend.ErrUnknownTopic
}

// Invalidate makes the next lookup of a topic wait for a refresh. Call it when the server
// does not know the topic or a partition, or when a log is not as expected.
func (c *Finder) Invalidate(id uuid.UUID) {
	c.cache.invalidate(id)
	c.refreshInBackground()
}

// Topic implements backend.Topics.
func (c *Finder) Topic(ctx context.Context, name string) (backend.Topic, error) {
	t := c.cache.byName(name)
	if t != nil && c.tooOldForHit(c.cache.age()) {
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
func (c *Finder) TopicByID(ctx context.Context, id uuid.UUID) (backend.Topic, error) {
	if t, _, age := c.cache.byID(id); t != nil && c.tooOldForHit(age) {
		c.tryRefresh(ctx)
	}
	t, err := c.lookup(ctx, id)
	if err != nil {
		return backend.Topic{}, err
	}
	return t.Info, nil
}

// AllTopics implements backend.Topics.
func (c *Finder) AllTopics(ctx context.Context) ([]backend.Topic, error) {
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
func (c *Finder) Recent(ctx context.Context) ([]*Topic, error) {
	if err := c.Refresh(ctx, time.Now().Add(-c.maxAge)); err != nil {
		return nil, err
	}
	return c.cache.all(), nil
}

// Refresh returns the result of a refresh that began at notBefore or later. Concurrent
// callers share one.
func (c *Finder) Refresh(ctx context.Context, notBefore time.Time) error {
	called := time.Now()
	for {
		r, err := c.cache.join(notBefore, c.server.LastConnection(), c.startRefresh)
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
		// A refresh that was already running may have begun before notBefore. join decides that in the next round.
		if !r.began.Before(called) {
			return r.err
		}
	}
}

// refreshInBackground starts a refresh, unless one has just succeeded or failed.
func (c *Finder) refreshInBackground() {
	_, _ = c.cache.join(time.Now().Add(-c.missAge), c.server.LastConnection(), c.startRefresh)
}

// tryRefresh waits briefly for a refresh. The caller uses the cache either way.
func (c *Finder) tryRefresh(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	_ = c.Refresh(ctx, time.Now().Add(-c.maxAge))
}

func (c *Finder) startRefresh(r *refresh) bool {
	return c.tasks.Go(func(ctx context.Context) { c.cache.finish(r, c.refresh(ctx)) })
}
