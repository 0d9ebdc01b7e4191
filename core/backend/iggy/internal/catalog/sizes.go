package catalog

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// sizesAge is how long the sizes of a topic's partitions are cached. Tools ask for the sizes of all topics, and each
// topic costs a request.
const sizesAge = time.Second

// Sizes returns the bytes that each partition takes in Iggy, including records that are hidden from Kafka clients. A
// partition that the server is still loading has 0.
func (c *Finder) Sizes(ctx context.Context, id uuid.UUID) ([]int64, error) {
	t, err := c.lookup(ctx, id)
	if err != nil {
		return nil, err
	}
	if sizes := t.sizes.get(); sizes != nil {
		return sizes, nil
	}
	// Only one request for sizes is in flight at a time, so that other requests find a free connection.
	if err := c.sizing.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer c.sizing.Release(1)
	if sizes := t.sizes.get(); sizes != nil {
		return sizes, nil
	}
	began := time.Now()
	details, err := c.details(ctx, t)
	if err != nil {
		return nil, err
	}
	sizes := make([]int64, t.Info.Partitions)
	for _, p := range details.Partitions {
		if int64(p.Id) < int64(len(sizes)) {
			sizes[p.Id] = signed(p.SizeBytes)
		}
	}
	t.sizes.set(slices.Clone(sizes), began)
	return sizes, nil
}

// details asks the server for a topic's statistics, which cover each partition.
func (c *Finder) details(ctx context.Context, t *Topic) (driver.TopicDetails, error) {
	details, err := c.server.Topic(ctx, t.At)
	switch {
	case driver.IsMissing(err):
		c.Invalidate(t.Info.ID)
		err = fmt.Errorf("%w: %w", backend.ErrUnknownTopic, err)
	case driver.Code(err) != 0:
		err = fmt.Errorf("%w: sizes of topic %s: %w", backend.ErrStorage, t.At.Name, err)
	}
	return details, err
}

// sizeCache holds the sizes of one topic's partitions.
type sizeCache struct {
	mu    sync.Mutex
	at    time.Time
	bytes []int64
}

// get returns a copy of the sizes, or nil if they are too old.
func (s *sizeCache) get() []int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.at) > sizesAge {
		return nil
	}
	return slices.Clone(s.bytes)
}

func (s *sizeCache) set(bytes []int64, at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes, s.at = bytes, at
}
