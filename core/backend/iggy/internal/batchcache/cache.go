// Package batchcache keeps recently produced batches as their producers built them, and
// polled messages that no reader has taken yet. All partitions share one memory budget,
// and the oldest entry is evicted first.
package batchcache

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

const (
	// entryOverhead is the memory of an entry, apart from its bytes.
	entryOverhead = 256
	// maxPolled is the number of readers of one partition, at different offsets, for
	// which polled messages are kept.
	maxPolled = 4
	// polledTTL is how long polled messages wait for a reader before others may replace them.
	polledTTL = 10 * time.Second
)

// Cache is the memory budget and the eviction order. It is safe for concurrent use.
type Cache struct {
	budget int64

	mu      sync.Mutex
	bytes   int64
	entries list.List // of *entry, oldest first
	// These are the part of the above that is polled messages.
	polledBytes int64
	polled      list.List
}

// New returns a cache that uses at most budget bytes.
func New(budget int64) *Cache { return &Cache{budget: budget} }

// Budget returns the limit in bytes.
func (c *Cache) Budget() int64 { return c.budget }

// Bytes returns the memory in use.
func (c *Cache) Bytes() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.bytes
}

// PolledRoom returns the memory that is left for polling ahead of readers. More would evict
// polled messages before their readers take them, or leave no room for produced batches.
func (c *Cache) PolledRoom() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.polled.Len() > 0 {
		oldest := c.polled.Front().Value.(*entry)
		if time.Since(oldest.added) < polledTTL {
			break
		}
		c.remove(oldest)
	}
	return max(c.budget/4*3-c.polledBytes, 0)
}

// NewPartition returns an empty part of the cache.
func (c *Cache) NewPartition() *Partition { return &Partition{cache: c} }

// entry is a batch, or polled messages.
type entry struct {
	owner       *Partition
	element     *list.Element
	first, next int64 // it has the offsets from first up to, but excluding, next
	cost        int64
	batch       []byte // nil for polled messages
	buffer      *Buffer

	polled        driver.Polled
	polledElement *list.Element
	added         time.Time
}

func (e *entry) contains(offset int64) bool { return e.first <= offset && offset < e.next }

// add evicts entries until e fits. It returns false if e exceeds the whole budget.
func (c *Cache) add(e *entry) bool {
	if e.cost > c.budget {
		return false
	}
	for c.bytes+e.cost > c.budget {
		c.remove(c.entries.Front().Value.(*entry))
	}
	c.bytes += e.cost
	e.element = c.entries.PushBack(e)
	if e.batch == nil {
		c.polledBytes += e.cost
		e.polledElement, e.added = c.polled.PushBack(e), time.Now()
	}
	return true
}

// remove takes an entry out of the cache and out of its partition.
func (c *Cache) remove(e *entry) {
	c.unlink(e)
	siblings := &e.owner.batches
	if e.batch == nil {
		siblings = &e.owner.polled
	}
	// It is usually the oldest of its partition, which needs no copying.
	if i := slices.Index(*siblings, e); i == 0 {
		(*siblings)[0] = nil
		*siblings = (*siblings)[1:]
	} else if i > 0 {
		*siblings = slices.Delete(*siblings, i, i+1)
	}
}

func (c *Cache) unlink(e *entry) {
	c.entries.Remove(e.element)
	c.bytes -= e.cost
	if e.batch == nil {
		c.polled.Remove(e.polledElement)
		c.polledBytes -= e.cost
	}
	e.buffer.Release()
}
