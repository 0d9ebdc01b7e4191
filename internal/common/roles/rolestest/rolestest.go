// Package rolestest is a fake of [roles.Roles]. A test moves partitions and chooses the
// controller by hand, and every callback has run when the method that causes it returns.
package rolestest

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/roles"
)

// Cluster is a set of gateways. The zero value has none, and no controller.
type Cluster struct {
	mu         sync.Mutex
	gateways   map[int32]*Gateway
	controller *Gateway
	leaders    map[backend.Partition]backend.Leader
}

// Gateway is the roles of one gateway of a Cluster, whose mutex guards it.
type Gateway struct {
	cluster     *Cluster
	id          int32
	peerAddress string
	endpoints   []backend.Endpoint
	leaving     bool
	onPromotion []func(context.Context) error
	onRelease   []func(context.Context, []backend.Partition)
	onEntries   map[string][]func()
}

var _ roles.Roles = (*Gateway)(nil)

// Join adds a gateway, or replaces the one that has its ID. peerAddress may be empty.
func (c *Cluster) Join(id int32, peerAddress string) *Gateway {
	g := &Gateway{cluster: c, id: id, peerAddress: peerAddress, onEntries: map[string][]func(){}}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.gateways == nil {
		c.gateways = map[int32]*Gateway{}
	}
	c.gateways[id] = g
	return g
}

// RemoveController leaves the cluster without a controller.
func (c *Cluster) RemoveController() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.controller = nil
}

// Move gives partitions to a gateway, or to backend.NoGateway. It runs the OnRelease callbacks
// of their former leaders while the partitions have none.
func (c *Cluster) Move(ctx context.Context, to int32, partitions ...backend.Partition) {
	for _, p := range partitions {
		c.mu.Lock()
		if c.leaders == nil {
			c.leaders = map[backend.Partition]backend.Leader{}
		}
		former, assigned := c.leaders[p]
		var callbacks []func(context.Context, []backend.Partition)
		if g := c.gateways[former.ID]; assigned && g != nil {
			callbacks = g.onRelease
		}
		c.leaders[p] = backend.Leader{ID: backend.NoGateway, Epoch: former.Epoch}
		c.mu.Unlock()
		for _, release := range callbacks {
			release(ctx, []backend.Partition{p})
		}
		next := backend.Leader{ID: to}
		if assigned {
			next.Epoch = former.Epoch + 1
		}
		c.mu.Lock()
		c.leaders[p] = next
		c.mu.Unlock()
	}
}

// EntriesChanged runs the OnEntries callbacks of all gateways.
func (c *Cluster) EntriesChanged(kind string) {
	var callbacks []func()
	c.mu.Lock()
	for _, g := range c.gateways {
		callbacks = append(callbacks, g.onEntries[kind]...)
	}
	c.mu.Unlock()
	for _, changed := range callbacks {
		changed()
	}
}

// Promote runs the gateway's OnPromotion callbacks, and then makes it the controller. The
// cluster has none meanwhile.
func (g *Gateway) Promote(ctx context.Context) error {
	c := g.cluster
	c.mu.Lock()
	c.controller = nil
	callbacks := g.onPromotion
	c.mu.Unlock()
	for _, start := range callbacks {
		if err := start(ctx); err != nil {
			return err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.controller = g
	return nil
}

// Backend returns the gateway's view of a store that the cluster shares. It has the gateway as
// its roles, and reports changed entries to all gateways. It refuses no call.
func (g *Gateway) Backend(shared backend.Backend) backend.Backend {
	return &view{Backend: shared, Gateway: g}
}

type view struct {
	backend.Backend
	*Gateway
}

func (v *view) Unwrap() backend.Backend { return v.Backend }

func (v *view) ChangeEntries(ctx context.Context, kind string, changes map[string][]byte) error {
	if len(changes) > 0 {
		defer v.cluster.EntriesChanged(kind)
	}
	return v.Backend.ChangeEntries(ctx, kind, changes)
}

// Membership lists every gateway that has joined, announced or not.
func (g *Gateway) Membership() backend.Membership {
	c := g.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	m := backend.Membership{Self: g.id, Controller: backend.NoGateway}
	if c.controller != nil {
		m.Controller = c.controller.id
	}
	for member := range maps.Values(c.gateways) {
		m.Gateways = append(m.Gateways, backend.Gateway{ID: member.id, Endpoints: member.endpoints, Leaving: member.leaving})
	}
	slices.SortFunc(m.Gateways, func(a, b backend.Gateway) int { return cmp.Compare(a.ID, b.ID) })
	return m
}

// Leader returns the gateway to which the partition was last moved.
func (g *Gateway) Leader(p backend.Partition) backend.Leader {
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	if leader, ok := g.cluster.leaders[p]; ok {
		return leader
	}
	return backend.Leader{ID: backend.NoGateway}
}

// Announce records the endpoints.
func (g *Gateway) Announce(_ context.Context, endpoints []backend.Endpoint) error {
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	g.endpoints = endpoints
	return nil
}

// Leave marks the gateway as leaving. It moves no partition.
func (g *Gateway) Leave(context.Context) error {
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	g.leaving = true
	return nil
}

// OnPromotion registers a callback for [Gateway.Promote].
func (g *Gateway) OnPromotion(start func(context.Context) error) {
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	g.onPromotion = append(g.onPromotion, start)
}

// OnRelease registers a callback for [Cluster.Move].
func (g *Gateway) OnRelease(release func(context.Context, []backend.Partition)) {
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	g.onRelease = append(g.onRelease, release)
}

// OnEntries registers a callback for [Cluster.EntriesChanged].
func (g *Gateway) OnEntries(kind string, changed func()) {
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	g.onEntries[kind] = append(g.onEntries[kind], changed)
}

// Sync returns at once, because no gateway lags.
func (g *Gateway) Sync(context.Context) error { return nil }

// PeerAddress returns the address with which a gateway joined.
func (g *Gateway) PeerAddress(node int32) string {
	g.cluster.mu.Lock()
	defer g.cluster.mu.Unlock()
	if member := g.cluster.gateways[node]; member != nil {
		return member.peerAddress
	}
	return ""
}
