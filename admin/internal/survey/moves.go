package survey

import (
	"slices"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// Moves counts changes of leaders. The zero value is ready, and safe for concurrent use.
type Moves struct {
	mu    sync.Mutex
	last  map[uuid.UUID][]int32 // the last known leader of each partition, by topic
	total uint64
}

// Observe compares the leaders with those of the previous call, and returns the number of moves so
// far. A partition's first leader is not a move, and neither is a time without a leader.
func (m *Moves) Observe(g backend.Gateways, topics []backend.Topic) uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := make(map[uuid.UUID][]int32, len(topics))
	for _, t := range topics {
		known := m.last[t.ID]
		known = append(known, slices.Repeat([]int32{backend.NoGateway}, max(0, int(t.Partitions)-len(known)))...)
		for index, before := range known {
			leader := g.Leader(backend.Partition{Topic: t.ID, Index: int32(index)}).ID
			if leader == backend.NoGateway {
				continue
			}
			known[index] = leader
			if before != backend.NoGateway && before != leader {
				m.total++
			}
		}
		now[t.ID] = known
	}
	m.last = now
	return m.total
}
