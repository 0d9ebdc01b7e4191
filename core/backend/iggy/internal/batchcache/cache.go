// Package batchcache keeps record batches for consumers: recently produced ones as their producers
// built them, and those that were rebuilt from polled messages. A fetch that finds its batches here
// needs no request to Iggy.
//
// All partitions share one memory budget, for which two kinds of consumers compete. Those at the end of a
// log need the batches that were just produced. Those that lag need what has been read ahead for them, and
// can share what another lagging consumer has loaded. Each kind can count on half of the budget, and may use
// more while the other leaves it free.
package batchcache

import (
	"cmp"
	"container/list"
	"sync"
	"time"
)

// Class says for which consumers a batch is kept, and so when it is evicted.
type Class int

const (
	// Tail is a batch for the consumers at the end of a log.
	Tail Class = iota
	// Ahead is a batch that was loaded for a lagging consumer, which has not fetched it yet.
	Ahead
	// Behind is a batch that a lagging consumer has fetched. It is kept for other consumers that may follow
	// that one, and is evicted before Ahead.
	Behind
)

const (
	// entryOverhead is the memory of an entry, apart from its bytes.
	entryOverhead = 256
	// ttl is how long the cache expects a consumer to come for a batch. After that, the batch counts as unwanted.
	ttl = 10 * time.Second
)

// Cache is the memory budget and the eviction order. It is safe for concurrent use.
type Cache struct {
	budget int64

	mu      sync.Mutex
	classes [Behind + 1]struct {
		bytes   int64
		entries list.List // of *entry, oldest first
	}
	reserved int64 // the bytes that are set aside for loads in flight
	// sharedAt is when a batch that was Behind last got another consumer. If that is recent, lagging consumers
	// are following each other, so such batches are worth keeping.
	sharedAt time.Time
}

// New returns a cache that uses at most budget bytes.
func New(budget int64) *Cache { return &Cache{budget: budget} }

// Budget returns the limit in bytes.
func (c *Cache) Budget() int64 { return c.budget }

// Bytes returns the memory in use.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used()
}

func (c *Cache) used() int64 {
	return c.classes[Tail].bytes + c.classes[Ahead].bytes + c.classes[Behind].bytes
}

// AheadRoom returns how many more bytes may be read ahead. Loading more would evict batches before
// their first consumers get them, or leave nothing for the consumers that follow.
func (c *Cache) AheadRoom() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := c.oldest(Ahead); e != nil && time.Since(e.added) >= ttl; e = c.oldest(Ahead) {
		c.demote(e)
	}
	// Batches that are Ahead may take three quarters of the lagging consumers' memory, or one quarter while those
	// consumers follow each other.
	quarters := int64(3)
	if time.Since(c.sharedAt) < ttl {
		quarters = 1 // leave the rest for batches that are Behind, so that the consumers may drift apart
	}
	forLagging := c.budget - min(c.classes[Tail].bytes, c.budget/2)
	return forLagging/4*quarters - c.classes[Ahead].bytes - c.reserved
}

// Reserve sets n bytes of the budget aside for a load, and evicts batches to make room. The first call of
// release gives them back.
func (c *Cache) Reserve(n int64) (release func()) {
	add := func(n int64) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reserved += n
		c.evict(time.Now())
	}
	add(n)
	return sync.OnceFunc(func() { add(-n) })
}

// NewPartition returns an empty part of the cache.
func (c *Cache) NewPartition() *Partition { return &Partition{cache: c} }

// entry is a cached batch.
type entry struct {
	owner       *Partition
	element     *list.Element
	class       Class
	first, next int64 // it has the offsets from first up to, but excluding, next
	cost        int64 // the bytes that it takes of the budget
	batch       []byte
	buffer      *Buffer
	added       time.Time
	rebuilt     bool // it was built from polled messages, and not by a producer
}

func (c *Cache) oldest(class Class) *entry {
	if first := c.classes[class].entries.Front(); first != nil {
		return first.Value.(*entry)
	}
	return nil
}

// evict removes entries until the rest is within the budget.
func (c *Cache) evict(now time.Time) {
	for c.used() > max(c.budget-c.reserved, 0) {
		e := c.victim(now)
		e.owner.remove(e)
	}
}

// victim returns the next entry to evict.
func (c *Cache) victim(now time.Time) *entry {
	tail, lagging := c.oldest(Tail), cmp.Or(c.oldest(Behind), c.oldest(Ahead))
	// If no consumer has followed another recently, an eighth of the budget is enough for the batches that are
	// Behind. They then only serve to notice when a consumer does follow.
	lone := now.Sub(c.sharedAt) >= ttl && c.classes[Behind].bytes > c.budget/8
	switch {
	case lagging == nil:
		return tail
	case c.classes[Tail].bytes <= c.budget/2:
		return lagging // the tail is within its half
	case lone && now.Sub(tail.added) < ttl:
		return lagging // the tail's batch may still get a consumer
	case now.Sub(lagging.added) >= ttl && lagging.added.Before(tail.added):
		return lagging // it is unwanted, and the older one
	}
	return tail
}

// markRead notes that a consumer gets an entry.
func (c *Cache) markRead(e *entry) {
	if e.class == Behind {
		c.sharedAt = time.Now()
	}
	c.demote(e)
}

// demote changes the class of an entry from Ahead to Behind.
func (c *Cache) demote(e *entry) {
	if e.class == Ahead {
		c.unlink(e)
		e.class = Behind
		c.link(e)
	}
}

func (c *Cache) link(e *entry) {
	c.classes[e.class].bytes += e.cost
	e.element = c.classes[e.class].entries.PushBack(e)
}

func (c *Cache) unlink(e *entry) {
	c.classes[e.class].bytes -= e.cost
	c.classes[e.class].entries.Remove(e.element)
}
