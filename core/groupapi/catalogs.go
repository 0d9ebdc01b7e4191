package groupapi

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
)

// This file gives the heartbeat handlers the list of topics that groups are assigned.

// Reading a catalog takes longer the more topics there are, so a larger one is reused for longer: for reusePeriod per
// topicsPerPeriod topics, up to maxReuse. A catalog of 3,200 topics is reused for 100 ms, and one of fewer than 32 is
// always read again.
const (
	topicsPerPeriod = 32
	reusePeriod     = time.Millisecond
	maxReuse        = time.Second
)

// TopicLister is the part of a backend that catalogs are read from.
type TopicLister interface {
	AllTopics(ctx context.Context) ([]backend.Topic, error)
}

// Catalogs turns the backend's topics into versioned catalogs, so that a group can
// tell in constant time that no topic has changed.
type Catalogs struct {
	topics TopicLister

	mu      sync.Mutex
	latest  *coordinator.Catalog
	readAt  time.Time // when the read that produced latest began
	expires time.Time
}

// NewCatalogs returns the catalogs of a backend. They are safe for concurrent use.
func NewCatalogs(topics TopicLister) *Catalogs { return &Catalogs{topics: topics} }

// Current returns the catalog, or nil if the backend fails.
func (c *Catalogs) Current(ctx context.Context) *coordinator.Catalog {
	began := time.Now()
	c.mu.Lock()
	latest, fresh := c.latest, began.Before(c.expires)
	c.mu.Unlock()
	if fresh {
		return latest
	}
	all, err := c.topics.AllTopics(ctx)
	if err != nil {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if began.Before(c.readAt) { // a later read has finished first
		return c.latest
	}
	c.readAt, c.expires = began, began.Add(min(time.Duration(len(all)/topicsPerPeriod)*reusePeriod, maxReuse))
	if c.latest != nil && slices.EqualFunc(all, c.latest.Topics, func(a backend.Topic, b coordinator.Topic) bool { return catalogEntry(a) == b }) {
		return c.latest
	}
	next := &coordinator.Catalog{Version: 1, Topics: make([]coordinator.Topic, len(all))}
	if c.latest != nil {
		next.Version += c.latest.Version
	}
	for i, t := range all {
		next.Topics[i] = catalogEntry(t)
	}
	c.latest = next
	return next
}

func catalogEntry(t backend.Topic) coordinator.Topic {
	return coordinator.Topic{Name: t.Name, ID: t.ID, Partitions: t.Partitions}
}
