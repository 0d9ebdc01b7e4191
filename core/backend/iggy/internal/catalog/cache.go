package catalog

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicname"
)

// cache holds the topics as of the last refresh. It also tracks the refresh in flight, so that concurrent lookups share
// it. It is safe for concurrent use.
type cache struct {
	mu     sync.RWMutex
	names  map[string]*Topic
	ids    map[uuid.UUID]*Topic
	sorted []*Topic // the topics by name; nil after a change, until all sorts them again
	// counts has the number of topics in each stream, including hidden ones.
	counts map[string]int
	// refreshed is when the last successful refresh began.
	refreshed time.Time
	// invalidated has the topics whose lookups must wait for a refresh, each with the time from which that must begin.
	invalidated map[uuid.UUID]time.Time

	running *refresh // the refresh in flight, or nil
	last    *refresh // the last refresh that has ended, or nil
}

// refresh is one attempt to read the topics from the server.
type refresh struct {
	began          time.Time
	lastConnection uint64 // driver.Driver.LastConnection when the refresh began
	// follows is the error of the previous refresh, if that one hung and has failed recently. This refresh will then
	// probably hang too; see Finder.failsFast.
	follows error
	done    chan struct{}
	// These are valid once done is closed.
	ended time.Time
	err   error
}

// stillFails reports whether r has failed, and another refresh would probably fail in the same way. That is assumed for
// missAge, unless the driver has a new connection. r may be nil.
func (r *refresh) stillFails(lastConnection uint64) bool {
	return r != nil && r.err != nil && r.lastConnection == lastConnection && time.Since(r.ended) < missAge
}

// recentlySlow reports whether r took at least hangTime, and has ended within hangMemory. r may be nil.
func (r *refresh) recentlySlow() bool {
	return r != nil && r.ended.Sub(r.began) >= hangTime && time.Since(r.ended) < hangMemory
}

// all returns the topics, sorted by name.
func (c *cache) all() []*Topic {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sorted == nil {
		c.sorted = slices.SortedFunc(maps.Values(c.ids), func(a, b *Topic) int { return strings.Compare(a.Info.Name, b.Info.Name) })
	}
	return c.sorted
}

func (c *cache) size() int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return len(c.ids)
}

func (c *cache) get(id uuid.UUID) *Topic {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.ids[id]
}

// byID returns a topic or nil, the time at which it was invalidated or zero, and the age of the cache.
func (c *cache) byID(id uuid.UUID) (t *Topic, invalidated time.Time, age time.Duration) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.ids[id], c.invalidated[id], time.Since(c.refreshed)
}

func (c *cache) byName(name string) *Topic {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.names[name]
}

// hasKey reports whether a topic has the same [topicname.Key] as name.
func (c *cache) hasKey(name string) bool {
	key := topicname.Key(name)
	c.mu.RLock()
	defer c.mu.RUnlock()
	for other := range c.names {
		if len(other) == len(key) && topicname.Key(other) == key {
			return true
		}
	}
	return false
}

func (c *cache) age() time.Duration {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return time.Since(c.refreshed)
}

func (c *cache) count(stream string) int {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.counts[stream]
}

func (c *cache) invalidate(id uuid.UUID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ids[id] == nil {
		return
	}
	if c.invalidated == nil {
		c.invalidated = map[uuid.UUID]time.Time{}
	}
	c.invalidated[id] = time.Now()
}

// join is for a caller that needs a refresh that began at notBefore or later. If such a refresh has succeeded, or has
// just failed, join returns nil and its error. Otherwise it returns the refresh to wait for, which it starts with start
// if none is running. A running refresh may have begun too early, so the caller has to check that afterwards.
func (c *cache) join(notBefore time.Time, lastConnection uint64, start func(*refresh) bool) (*refresh, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case !c.refreshed.Before(notBefore):
		return nil, nil
	case c.running != nil:
		return c.running, nil
	case c.last.stillFails(lastConnection) && !c.last.began.Before(notBefore):
		return nil, c.last.err
	}
	r := &refresh{began: time.Now(), lastConnection: lastConnection, done: make(chan struct{})}
	if c.last.recentlySlow() {
		r.follows = c.last.err
	}
	if !start(r) {
		return nil, backend.ErrUnavailable
	}
	c.running = r
	return r, nil
}

// finish records the result of a refresh, and wakes those who wait for it.
func (c *cache) finish(r *refresh, err error) {
	c.mu.Lock()
	c.running, c.last = nil, r
	r.ended, r.err = time.Now(), err
	c.mu.Unlock()
	close(r.done)
}

// apply adds, replaces and removes topics. Calls must not overlap.
func (c *cache) apply(changes Changes) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, t := range changes {
		old := c.ids[id]
		if old == t {
			continue
		}
		c.sorted = nil
		delete(c.ids, id)
		if old != nil && c.names[old.Info.Name] == old { // a new topic may have its name already
			delete(c.names, old.Info.Name)
		}
		if t != nil {
			c.names[t.Info.Name], c.ids[id] = t, t
		}
	}
}

// confirm records that the cache has the result of a refresh that began at the given time. That satisfies the
// invalidations up to then.
func (c *cache) confirm(began time.Time, counts map[string]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshed, c.counts = began, counts
	maps.DeleteFunc(c.invalidated, func(_ uuid.UUID, since time.Time) bool { return !since.After(began) })
}
