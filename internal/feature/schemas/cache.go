package schemas

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	"golang.org/x/time/rate"
)

const (
	maxCachedSchemas  = 1000
	maxCachedMembers  = 100_000
	maxCachedFailures = 1000
	maxCachedBytes    = 16 << 20 // of sources
	// retryAfter is how long a failure is remembered.
	retryAfter = 10 * time.Second
	// recheckAfter replaces it for a schema that is not in a subject, and may be added at any time.
	recheckAfter = time.Second
	// lookupRate and lookupBurst limit the lookups for one subject, which producers cause.
	lookupRate, lookupBurst = 20, 100
	// probeWait replaces the usual wait while the registry is known to be failing.
	probeWait = 250 * time.Millisecond
)

// cache loads each schema once, in the background, so that a caller who stops waiting does not
// cancel the load for later ones. During an outage it sends one request every retryAfter, and
// fails other lookups at once. Loaded schemas never expire, because IDs are immutable.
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
	attempts  *simplelru.LRU[schemaID, *entry]
	limiters  *simplelru.LRU[string, *rate.Limiter] // by subject
	outage    error                                 // nil while the registry responds
	nextProbe time.Time
}

// entry is one load. Its other fields are final once done is closed.
type entry struct {
	done chan struct{}
	// deadline is shared by all callers, so a slow load delays many records only once.
	deadline time.Time

	compiled
	err     error
	retryAt time.Time // zero unless the load has failed
}

func newCache(load func(context.Context, schemaID) (compiled, error), wait time.Duration, size int) *cache {
	c := &cache{load: load, wait: wait}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.entries, _ = simplelru.NewLRU(size, func(_ schemaID, e *entry) { c.bytes -= e.size }) // the sizes are valid
	c.attempts, _ = simplelru.NewLRU[schemaID, *entry](maxCachedFailures, nil)
	c.limiters, _ = simplelru.NewLRU[string, *rate.Limiter](maxCachedFailures, nil)
	return c
}

func (c *cache) close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.loading.Wait()
}

func (c *cache) get(ctx context.Context, id schemaID) (compiled, error) {
	if err := context.Cause(ctx); err != nil {
		return compiled{}, err
	}
	e, err := c.entry(id)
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
		return c.giveUp(e)
	}
}

// entry returns the current load of a schema, or starts one.
func (c *cache) entry(id schemaID) (*entry, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e, ok := c.entries.Get(id); ok {
		return e, nil
	}
	now, wait := time.Now(), c.wait
	if e, ok := c.attempts.Get(id); ok && (e.retryAt.IsZero() || now.Before(e.retryAt)) {
		return e, nil
	}
	switch {
	case c.ctx.Err() != nil:
		return nil, errors.New("the schema registry client is closed")
	case c.outage != nil && now.Before(c.nextProbe):
		return nil, c.outage
	case id.subject != "" && !c.limiter(id.subject).Allow():
		return nil, errors.New("too many unknown schemas have been looked up for the subject")
	case c.outage != nil:
		c.nextProbe, wait = now.Add(retryAfter), min(wait, probeWait)
	}
	e := &entry{done: make(chan struct{}), deadline: now.Add(wait)}
	c.attempts.Add(id, e)
	c.loading.Go(func() {
		loaded, err := c.load(c.ctx, id)
		c.finish(id, e, loaded, err)
	})
	return e, nil
}

func (c *cache) limiter(subject string) *rate.Limiter {
	limiter, ok := c.limiters.Get(subject)
	if !ok {
		limiter = rate.NewLimiter(lookupRate, lookupBurst)
		c.limiters.Add(subject, limiter)
	}
	return limiter
}

func (c *cache) finish(id schemaID, e *entry, loaded compiled, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer close(e.done)
	e.compiled, e.err, c.outage = loaded, err, nil
	switch failure, isOutage := errors.AsType[outage](err); {
	case isOutage:
		e.retryAt = time.Now().Add(retryAfter)
		c.outage, c.nextProbe = failure, e.retryAt
	case err != nil && id.subject != "":
		e.retryAt = time.Now().Add(recheckAfter)
	case err != nil:
		e.retryAt = time.Now().Add(retryAfter)
	case !c.entries.Contains(id):
		c.attempts.Remove(id)
		c.entries.Add(id, e)
		for c.bytes += e.size; c.bytes > maxCachedBytes; {
			c.entries.RemoveOldest()
		}
	}
}

// giveUp treats a load that is late as an outage, until some load succeeds.
func (c *cache) giveUp(e *entry) (compiled, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	select {
	case <-e.done:
		return e.compiled, e.err
	default:
	}
	if c.outage == nil {
		c.outage, c.nextProbe = fmt.Errorf("the schema registry did not respond within %v", c.wait), time.Now().Add(retryAfter)
	}
	return compiled{}, c.outage
}
