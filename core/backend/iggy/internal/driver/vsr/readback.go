package vsr

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Server 0.9.0-edge.5 keeps a partly written batch at the end of a segment when it starts.
// It then acknowledges sends to that partition that nobody can ever read. So after each
// new connection, the first send to a partition counts only if it can be read back.

// readBack checks a send that the server has confirmed at an offset.
func (d *Driver) readBack(ctx context.Context, p partition, offset uint64) error {
	generation := d.Generation()
	if d.readable.has(p, generation) {
		return nil
	}
	_, err := d.Poll(context.WithoutCancel(ctx), p.topic, p.id, iggcon.OffsetPollingStrategy(offset), 1)
	if err == nil {
		d.readable.add(p, generation)
		return nil
	}
	if errors.Is(err, driver.ErrFailedRead) {
		d.log.Error("the Iggy server cannot read what it has just stored, so the gateway does not acknowledge it; see \"Repairing Iggy 0.9\" in docs/operations.md",
			zap.String("stream", p.topic.Stream), zap.String("topic", p.topic.Name), zap.Uint32("partition", p.id), zap.Uint64("offset", offset))
	}
	// The cause is not wrapped, because it would say that the request had no effect.
	return d.unanswered(p, fmt.Errorf("reading the messages back: %s", err.Error()))
}

// readablePartitions is the set of partitions that passed the check in the latest
// generation. The zero value is ready to use.
type readablePartitions struct {
	mu         sync.Mutex
	generation uint64
	set        map[partition]struct{}
}

func (r *readablePartitions) has(p partition, generation uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, ok := r.set[p]
	return ok && r.generation == generation
}

func (r *readablePartitions) add(p partition, generation uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if generation > r.generation {
		r.generation, r.set = generation, map[partition]struct{}{}
	}
	if generation == r.generation {
		r.set[p] = struct{}{}
	}
}

// forget drops the partitions of a deleted topic.
func (r *readablePartitions) forget(t driver.Topic) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.set, func(p partition, _ struct{}) bool { return p.topic == t })
}
