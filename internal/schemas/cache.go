package schemas

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/health/cause"
)

const (
	maxCachedSchemas  = 1000
	maxCachedMembers  = 100_000 // memberships of schemas in subjects; see cache
	maxCachedFailures = 1000
	maxProducers      = 10_000
	maxCachedBytes    = 384 << 20 // of what the schemas compile to
	// retryAfter is how long a failure is remembered.
	retryAfter = 10 * time.Second
	// recheckAfter replaces retryAfter if a produced record's schema was not found, or if its subject could not be
	// confirmed. That schema may be registered at any moment.
	recheckAfter = time.Second
	// lookupRate and lookupBurst limit the loads for one topic, so that records with invented IDs cannot flood the
	// registry. All loads count, but only producers with a recently failed load are refused.
	lookupRate, lookupBurst = 20, 100
	// probeWait replaces the usual wait while the registry is known to be failing.
	probeWait = 250 * time.Millisecond
)

// cache keeps the answers of a schema registry. A Registry has two: one for schemas, and one for memberships,
// which confirm that a schema is a version of certain subjects. Only the key of a membership has
// schemaID.subjects. The comments here speak of schemas, but both caches work alike.
//
// The cache loads each schema once, in the background, so that a caller who stops waiting does not cancel the
// load for later ones. Loaded schemas never expire, because an ID never changes its schema.
//
// Once a producer's load has met an outage, that producer starts only one load every retryAfter, as a probe. Its other
// lookups of uncached schemas fail at once. The outage is remembered for each producer separately, because a producer's
// record determines the request. A record that provokes a failure must not block other producers.
type cache struct {
	load func(context.Context, schemaID) (compiled, error)
	wait time.Duration

	ctx     context.Context
	cancel  context.CancelFunc
	loading sync.WaitGroup

	mu sync.Mutex
	// entries has the successful loads, and bytes is the sum of their sizes.
	entries *simplelru.LRU[schemaID, *entry]
	bytes   int
	// attempts has the loads that are running or have failed. They are kept apart so that they never evict a schema.
	attempts *simplelru.LRU[schemaID, *entry]
	limiters *simplelru.LRU[string, *rate.Limiter] // by topic
	// limitedUntil has the producers whose loads have recently failed, with the time until which limiters applies to
	// them.
	limitedUntil *simplelru.LRU[Producer, time.Time]
	// outages has the producers that have met an outage. It is emptied whenever the registry responds to any load.
	outages *simplelru.LRU[Producer, knownOutage]
}

type knownOutage struct {
	err       error
	nextProbe time.Time
}

// entry is one load. Its result is final once done is closed.
type entry struct {
	done chan struct{}
	// deadline is shared by all callers, so a slow load delays many records only once.
	deadline time.Time

	compiled
	err     error
	retryAt time.Time // zero unless the load has failed

	// charged is the entry's share of cache.bytes. It is guarded by cache.mu, and can change even after done is closed.
	charged int
}

func newCache(load func(context.Context, schemaID) (compiled, error), wait time.Duration, size int) *cache {
	c := &cache{load: load, wait: wait}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.entries, _ = simplelru.NewLRU(size, func(_ schemaID, e *entry) { c.bytes -= e.charged }) // the sizes are valid
	c.attempts, _ = simplelru.NewLRU[schemaID, *entry](maxCachedFailures, nil)
	c.limiters, _ = simplelru.NewLRU[string, *rate.Limiter](maxCachedFailures, nil)
	c.limitedUntil, _ = simplelru.NewLRU[Producer, time.Time](maxProducers, nil)
	c.outages, _ = simplelru.NewLRU[Producer, knownOutage](maxProducers, nil)
	return c
}

func (c *cache) close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.loading.Wait()
}

// get returns a schema, and loads it if necessary. It waits no longer than the load's deadline.
func (c *cache) get(ctx context.Context, from Origin, id schemaID) (compiled, error) {
	if err := context.Cause(ctx); err != nil {
		return compiled{}, err
	}
	e, err := c.entry(from, id)
	if err != nil {
		return compiled{}, err
	}
	select {
	case <-e.done:
		return e.compiled, e.err
	default:
	}
	select {
	case <-e.done:
		return e.compiled, e.err
	case <-ctx.Done():
		return compiled{}, context.Cause(ctx)
	case <-time.After(time.Until(e.deadline)):
		return c.giveUp(from, e)
	}
}

// entry returns the current load of a schema, or starts one.
func (c *cache) entry(from Origin, id schemaID) (*entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.entries.Get(id); ok {
		return e, nil
	}
	now, wait := time.Now(), c.wait
	// Share a load that is still running, or one that has failed and may not be retried yet.
	if e, ok := c.attempts.Get(id); ok && (e.retryAt.IsZero() || now.Before(e.retryAt)) {
		return e, nil
	}
	known, failing := c.outages.Get(from.Producer)
	limitedUntil, _ := c.limitedUntil.Get(from.Producer)
	switch {
	case c.ctx.Err() != nil:
		return nil, errors.New("the schema registry client is closed")
	case failing && now.Before(known.nextProbe):
		return nil, known.err
	case from.Topic != "" && !c.limiter(from.Topic).Allow() && now.Before(limitedUntil):
		// The lookup is for a produced record, because it has a topic. That topic has used up its rate, and a load of
		// this producer has recently failed. Allow comes first, so that other producers' loads count too.
		return nil, cause.ByClient(errors.New("too many unknown schemas have been looked up for the topic"))
	case failing:
		c.outages.Add(from.Producer, knownOutage{known.err, now.Add(retryAfter)})
		wait = min(wait, probeWait)
	}
	e := &entry{done: make(chan struct{}), deadline: now.Add(wait)}
	c.attempts.Add(id, e)
	c.loading.Go(func() {
		loaded, err := c.load(c.ctx, id)
		c.finish(from, id, e, loaded, err)
	})
	return e, nil
}

func (c *cache) limiter(topic string) *rate.Limiter {
	limiter, ok := c.limiters.Get(topic)
	if !ok {
		limiter = rate.NewLimiter(lookupRate, lookupBurst)
		c.limiters.Add(topic, limiter)
	}
	return limiter
}

// finish publishes the result of a load. It caches a success, and decides when a failure may be retried.
func (c *cache) finish(from Origin, id schemaID, e *entry, loaded compiled, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(e.done)
	e.compiled, e.err = loaded, err
	failure, isOutage := errors.AsType[outage](err)
	if !isOutage {
		c.outages.Purge()
	}
	if err != nil {
		c.limitedUntil.Add(from.Producer, time.Now().Add(retryAfter))
	}
	// A produced record names a schema that the registry lacks, or the load of a membership has failed. A
	// registration can cure both at any moment.
	producedUnknown := errors.Is(err, errNoSuchSchema) && from.Topic != ""
	subjectUnconfirmed := err != nil && id.subjects != ""
	switch {
	case isOutage:
		e.retryAt = time.Now().Add(retryAfter)
		c.outages.Add(from.Producer, knownOutage{failure, e.retryAt})
	case producedUnknown, subjectUnconfirmed:
		e.retryAt = time.Now().Add(recheckAfter)
	case err != nil:
		e.retryAt = time.Now().Add(retryAfter)
	case !c.entries.Contains(id):
		c.attempts.Remove(id)
		c.entries.Add(id, e)
		c.charge(e, e.size)
	}
}

// forget makes the next caller load an entry again.
func (c *cache) forget(id schemaID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries.Remove(id)
}

// resize sets the size of a schema that has grown since it was loaded.
func (c *cache) resize(id schemaID, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.entries.Get(id); ok {
		c.charge(e, size)
	}
}

// charge sets the size of the newest entry, and evicts others to make space for it.
func (c *cache) charge(e *entry, size int) {
	c.bytes += size - e.charged
	e.charged = size
	for c.bytes > maxCachedBytes && c.entries.Len() > 1 {
		c.entries.RemoveOldest()
	}
}

// giveUp ends the wait for a load that has passed its deadline. That counts as an outage for the producer, until the
// registry responds to some load.
func (c *cache) giveUp(from Origin, e *entry) (compiled, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-e.done:
		return e.compiled, e.err
	default:
	}
	known, failing := c.outages.Get(from.Producer)
	if !failing {
		known = knownOutage{fmt.Errorf("the schema registry did not respond within %v", c.wait), time.Now().Add(retryAfter)}
		c.outages.Add(from.Producer, known)
	}
	return compiled{}, known.err
}
