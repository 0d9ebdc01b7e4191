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
	maxCachedMembers  = 100_000
	maxCachedFailures = 1000
	maxProducers      = 10_000
	maxCachedBytes    = 384 << 20 // of what the schemas compile to
	// retryAfter is how long a failure is remembered.
	retryAfter = 10 * time.Second
	// recheckAfter replaces it for a produced schema, which may be registered at any time.
	recheckAfter = time.Second
	// lookupRate and lookupBurst limit the lookups for one topic by producers whose lookups have failed.
	lookupRate, lookupBurst = 20, 100
	// probeWait replaces the usual wait while the registry is known to be failing.
	probeWait = 250 * time.Millisecond
)

// cache loads each schema once, in the background, so that a caller who stops waiting does not
// cancel the load for later ones. Loaded schemas never expire, because IDs are immutable.
//
// After an outage, a producer causes one request every retryAfter, and its other lookups fail at
// once. That state is kept for each producer: a record chooses the request, so no failure proves
// that another producer's request would fail too.
type cache struct {
	load func(context.Context, schemaID) (compiled, error)
	wait time.Duration

	ctx     context.Context
	cancel  context.CancelFunc
	loading sync.WaitGroup

	mu      sync.Mutex
	entries *simplelru.LRU[schemaID, *entry]
	bytes   int
	// attempts has the loads that are running or have failed, so they never evict a schema.
	attempts *simplelru.LRU[schemaID, *entry]
	limiters *simplelru.LRU[string, *rate.Limiter] // by topic
	// limitedUntil has the producers whose lookups have recently failed.
	limitedUntil *simplelru.LRU[Producer, time.Time]
	// outages is emptied whenever the registry responds.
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

	// charged is its part of cache.bytes, and can change while cache.mu is held.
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
	switch {
	case isOutage:
		e.retryAt = time.Now().Add(retryAfter)
		c.outages.Add(from.Producer, knownOutage{failure, e.retryAt})
	case errors.Is(err, errNoSuchSchema) && from.Topic != "", err != nil && id.subjects != "":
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

// giveUp treats a load that is late as an outage, until some load succeeds.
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
