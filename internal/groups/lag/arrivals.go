package lag

import (
	"context"
	"maps"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// This file samples partitions while records are appended to them. Measurements alone would leave a record undated that
// arrives before the first of them, or between two distant ones.

const (
	// arrivalInterval is the time between two samples of a partition, and so by how much an age can be too high.
	arrivalInterval = 5 * time.Second
	// peerTimeout is how long a measurement waits for the samples of other gateways.
	peerTimeout = 500 * time.Millisecond
)

// bracketsCall asks a gateway when some records have arrived. Only the one that led their partition then can tell.
const bracketsCall peer.Method[[]recordAt, []remoteBracket] = "lag.brackets"

// recordAt names a record.
type recordAt struct {
	Partition backend.Partition
	Offset    int64
}

// remoteBracket is a bracket on its way between gateways.
type remoteBracket struct{ Earliest, Latest time.Time }

// arrivals has a timeline for each partition that this gateway has appended to. It is safe for concurrent use.
type arrivals struct {
	peers *scaleout.Router // nil if this gateway is the only active one

	mu        sync.RWMutex
	timelines map[backend.Partition]timeline
}

// note samples a partition whose log has ended at baseOffset until now, unless it has a recent sample.
func (a *arrivals) note(p backend.Partition, baseOffset int64) {
	now := time.Now()
	a.mu.RLock()
	sampled := a.timelines[p].hasSampleSince(now.Add(-arrivalInterval))
	a.mu.RUnlock()
	if sampled {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if t := a.timelines[p]; !t.hasSampleSince(now.Add(-arrivalInterval)) {
		a.timelines[p] = t.add(baseOffset, now)
	}
}

// keepOnly forgets the topics that a list lacks, unless they may have been created after it began.
func (a *arrivals) keepOnly(topics []backend.Topic, began time.Time) {
	listed := make(map[uuid.UUID]bool, len(topics))
	for i := range topics {
		listed[topics[i].ID] = true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.timelines, func(p backend.Partition, t timeline) bool {
		return !listed[p.Topic] && !t.hasSampleSince(began.Add(-arrivalInterval))
	})
}

// join lets this gateway and the other active ones use each other's samples. Call it before any measurement.
func (a *arrivals) join(peers scaleout.Router) {
	a.peers = &peers
	bracketsCall.Handle(peers.Peers, func(_ context.Context, records []recordAt) (found []remoteBracket, _ error) {
		for _, b := range a.own(records) {
			found = append(found, remoteBracket{b.earliest, b.latest})
		}
		return found, nil
	})
}

func (a *arrivals) own(records []recordAt) []bracket {
	brackets := make([]bracket, len(records))
	a.mu.RLock()
	defer a.mu.RUnlock()
	for i, r := range records {
		brackets[i] = a.timelines[r.Partition].bracket(r.Offset)
	}
	return brackets
}

// brackets returns the period in which each record has arrived, as far as the gateways that respond know it.
func (a *arrivals) brackets(ctx context.Context, records []recordAt) []bracket {
	brackets := a.own(records)
	if a.peers == nil || len(records) == 0 {
		return brackets
	}
	members := a.peers.Roles.Membership()
	remote := make([][]remoteBracket, len(members.Gateways))
	var calls sync.WaitGroup
	for i, g := range members.Gateways {
		if g.ID != members.Self {
			calls.Go(func() { remote[i], _ = scaleout.Send(ctx, *a.peers, g.ID, bracketsCall, records) })
		}
	}
	calls.Wait()
	for _, found := range remote {
		for i, b := range found[:min(len(found), len(brackets))] {
			brackets[i] = brackets[i].within(bracket{b.Earliest, b.Latest})
		}
	}
	return brackets
}
