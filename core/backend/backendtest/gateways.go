package backendtest

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
)

// Gateways is a fake of [backend.Gateways] whose state a test sets. It is safe for
// concurrent use.
type Gateways struct {
	mu         sync.Mutex
	membership backend.Membership
	leaders    map[backend.Partition]backend.Leader
	fallback   backend.Leader
}

// NewGateways returns what gateway self sees of a cluster of the given gateways. The first
// of them is the controller. No partition has a leader.
func NewGateways(self int32, gateways ...backend.Gateway) *Gateways {
	g := &Gateways{
		membership: backend.Membership{Self: self, Controller: backend.NoGateway},
		leaders:    map[backend.Partition]backend.Leader{},
		fallback:   backend.Leader{ID: backend.NoGateway, Epoch: -1},
	}
	if len(gateways) > 0 {
		g.SetController(gateways[0].ID)
	}
	g.SetGateways(gateways...)
	return g
}

// Gateway returns a gateway for [NewGateways]. Its listeners have the host "gateway-ID" and
// ports from 9092 on.
func Gateway(id int32, listeners ...string) backend.Gateway {
	g, port := backend.Gateway{ID: id}, int32(9092)
	for _, name := range listeners {
		g.Endpoints = append(g.Endpoints, backend.Endpoint{Listener: name, Host: fmt.Sprintf("gateway-%d", id), Port: port})
		port++
	}
	return g
}

// Membership implements [backend.Gateways].
func (g *Gateways) Membership() backend.Membership {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.membership
}

// Leader implements [backend.Gateways].
func (g *Gateways) Leader(p backend.Partition) backend.Leader {
	g.mu.Lock()
	defer g.mu.Unlock()
	if leader, ok := g.leaders[p]; ok {
		return leader
	}
	return g.fallback
}

// SetGateways replaces the gateways that accept clients.
func (g *Gateways) SetGateways(gateways ...backend.Gateway) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.membership.Gateways = slices.SortedFunc(slices.Values(gateways), func(a, b backend.Gateway) int { return cmp.Compare(a.ID, b.ID) })
}

// SetController sets the controller, which may be [backend.NoGateway].
func (g *Gateways) SetController(id int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.membership.Controller = id
}

// SetLeader sets the leader of a partition.
func (g *Gateways) SetLeader(p backend.Partition, leader backend.Leader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.leaders[p] = leader
}

// SetDefaultLeader sets the leader of the partitions that SetLeader was not called for.
func (g *Gateways) SetDefaultLeader(leader backend.Leader) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.fallback = leader
}

// Wrap adds the capability to b. Every call still reaches b, whoever leads its partition,
// as with a backend that routes its calls.
func (g *Gateways) Wrap(b backend.Backend) backend.Backend { return shared{b, g} }

type shared struct {
	backend.Backend
	backend.Gateways
}

func (s shared) Unwrap() backend.Backend { return s.Backend }
