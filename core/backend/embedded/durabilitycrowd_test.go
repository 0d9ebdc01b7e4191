package embedded_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

const crowdProducers, crowdPartitions = 4, 36 // more than there are open files, and workers in a trim

// crowd overloads a machine with storage.sync: each of its requests has more than a round of the shared log.
type crowd struct {
	m          *machine
	partitions []*crowdPartition
	waits      atomic.Int64 // of its requests for room
}

// crowdPartition has one producer.
type crowdPartition struct {
	id           backend.Partition
	sent         int
	acknowledged map[int64]string
}

func (m *machine) createCrowd() {
	topic, err := m.store.CreateTopic(m.Context(), backend.NewTopic{Name: "crowd", Partitions: crowdPartitions, Overrides: map[string]string{"retention.ms": "-1"}})
	require.NoError(m, err)
	for i := range int32(crowdPartitions) {
		m.crowd.partitions = append(m.crowd.partitions, &crowdPartition{id: backend.Partition{Topic: topic.ID, Index: i}, acknowledged: map[int64]string{}})
	}
}

func (c *crowd) start(writers *sync.WaitGroup, fork func() *rand.Rand) {
	for own := range slices.Chunk(c.partitions, crowdPartitions/crowdProducers) {
		rng := fork()
		writers.Go(func() { c.produce(own, rng) })
	}
}

func (c *crowd) produce(own []*crowdPartition, rng *rand.Rand) {
	var request []backend.Append
	var values []string
	for _, p := range own {
		p.sent++
		values = append(values, fmt.Sprint(p.id.Index, " ", p.sent, strings.Repeat("x", oneOf(rng, 1000, 1300, 1300, 2600))))
		request = append(request, backend.Append{Partition: p.id, Batch: recordtest.Values(values[len(values)-1]).Batch(c.m)})
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	givesUp := rng.IntN(6) == 0
	for i, got := range c.m.store.Append(onWaitForRoom(ctx, func() {
		c.waits.Add(1)
		if givesUp {
			cancel()
		}
	}), request) {
		if got.Err == nil {
			own[i].acknowledged[got.BaseOffset] = values[i]
		}
	}
}

func (c *crowd) offline() bool {
	return slices.ContainsFunc(c.partitions, func(p *crowdPartition) bool {
		_, err := c.m.store.Bounds(c.m.Context(), p.id)
		return err != nil
	})
}

func (c *crowd) verify() {
	for _, p := range c.partitions {
		records, unreadable := consume(&box{TB: c.m, store: c.m.store}, p.id)
		require.Empty(c.m, unreadable, "crowd %d", p.id.Index)
		found := map[int64]string{}
		for i, r := range records {
			require.EqualValues(c.m, i, r.Offset, "crowd %d has a gap", p.id.Index)
			found[r.Offset] = string(r.Value)
		}
		for offset, value := range p.acknowledged {
			require.Equal(c.m, value, found[offset], "crowd %d, offset %d", p.id.Index, offset)
		}
		p.acknowledged = found // what a consumer has read must stay too
	}
}

// onWaitForRoom returns a context for one call of Append, which notices each wait before the batches are written.
func onWaitForRoom(ctx context.Context, notice func()) context.Context {
	spy := &waitSpy{Context: ctx, notice: notice}
	return backend.WithQueued(spy, func() { spy.queued.Store(true) })
}

type waitSpy struct {
	context.Context
	notice func()
	queued atomic.Bool // the earlier parts of a large request wait in goroutines of their own
}

func (s *waitSpy) Done() <-chan struct{} {
	if !s.queued.Load() {
		s.notice()
	}
	return s.Context.Done()
}
