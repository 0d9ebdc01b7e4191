// Package cluster finds the nodes of an Iggy cluster, keeps a pool of connections to each, and follows the elections
// of the metadata leader. The "seeds" are the addresses in iggy.address, and the "members" are the nodes that a seed
// lists. A server outside a cluster is a Cluster of one node.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

// startInterval is the time between two checks while a start waits for nodes.
const startInterval = 10 * time.Millisecond

// Node is a server with its connections.
type Node struct {
	*node.Pool
	name, address string
	replica       uint8
	dialect       codec.Dialect
	// report is the node's latest response to the monitor.
	report atomic.Pointer[report]
	// respondingSince is when the monitor got the first of an unbroken series of responses, or nil.
	respondingSince atomic.Pointer[time.Time]
	// firstRefusal is the first refusal of the credentials that Start has seen from this node.
	firstRefusal atomic.Pointer[node.Refusal]
	warning      sync.Once
}

// Address returns the node's host and port.
func (n *Node) Address() string { return n.address }

// Name and Replica return the name and the number that the node has in a cluster.
func (n *Node) Name() string   { return n.name }
func (n *Node) Replica() uint8 { return n.replica }

// RespondsFor returns for how long the node has answered every request of the monitor.
func (n *Node) RespondsFor() time.Duration {
	if since := n.respondingSince.Load(); since != nil {
		return time.Since(*since)
	}
	return 0
}

// LastSeen returns when the node last responded to the monitor, or when the monitor started.
func (n *Node) LastSeen() time.Time { return n.report.Load().at }

// Cluster is safe for concurrent use.
type Cluster struct {
	cfg     driver.Config
	dialect codec.Dialect
	opts    pool.Options

	// nodes are the seeds until Start has found the members, which never change.
	nodes      atomic.Pointer[[]*Node]
	replicated atomic.Bool
	// term names the current metadata leader. monitor.go keeps it up to date.
	term atomic.Pointer[term]

	mu       sync.Mutex
	monitors *tasks.Group // ends with Close
}

// New creates a pool for each seed in cfg.Address. It does not connect.
func New(cfg driver.Config, dialect codec.Dialect, opts pool.Options) (*Cluster, error) {
	c := &Cluster{cfg: cfg, dialect: dialect, opts: opts, monitors: tasks.New()}
	var seeds []*Node
	for _, address := range cfg.Addresses() {
		seed, err := c.newNode(address)
		if err != nil {
			return nil, err
		}
		seeds = append(seeds, seed)
	}
	c.nodes.Store(&seeds)
	c.term.Store(&term{})
	return c, nil
}

func (c *Cluster) newNode(address string) (*Node, error) {
	cfg := c.cfg
	cfg.Address = address
	connections, err := node.New(cfg, c.dialect, c.opts)
	return &Node{Pool: connections, address: address, dialect: c.dialect}, err
}

// Start asks the first seed that responds for the members, and waits for a quorum of them.
func (c *Cluster) Start(ctx context.Context) error {
	seeds := c.Nodes()
	for _, seed := range seeds {
		seed.Start()
	}
	members, err := transport.First(ctx, seeds, c.discover)
	switch {
	case err != nil && len(seeds) > 1 && !transport.IsFinal(err):
		return fmt.Errorf("%w; a cluster accepts logins only while a quorum of its nodes runs", err)
	case err != nil:
		return err
	case len(members) == 1 && len(seeds) > 1:
		return &driver.ConfigError{Key: "iggy.address", Cause: errors.New("a server is not part of a cluster, so give only one address")}
	case len(members) == 1:
		return nil
	}
	if err := c.adopt(members); err != nil {
		return err
	}
	return c.awaitNodes(ctx)
}

// discover waits for a seed, and returns the members that it lists.
func (c *Cluster) discover(ctx context.Context, seed *Node) ([]codec.Member, error) {
	for {
		if err := c.awaitSeed(ctx, seed); err != nil {
			return nil, err
		}
		members, err := seed.members(ctx)
		if err == nil {
			return members, nil
		}
		if !driver.IsUnreachable(err) || backoff.Sleep(ctx, startInterval) != nil {
			return nil, fmt.Errorf("iggy.address: the Iggy server at %s does not list its nodes: %w", seed.address, err)
		}
	}
}

func (n *Node) members(ctx context.Context) ([]codec.Member, error) {
	response, err := n.Do(ctx, node.Request{Request: codec.GetClusterMetadata(), Lane: pool.Admin, Name: node.NameGetCluster})
	if err != nil {
		return nil, err
	}
	if err := codec.StatusError(response.Status); err != nil {
		return nil, err
	}
	members, err := n.dialect.DecodeMembers(response.Body)
	return members, driver.BadReply(err)
}

// adopt replaces the seeds with the members. It keeps the seeds that have a member's address.
func (c *Cluster) adopt(members []codec.Member) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.monitors.Context().Err(); err != nil {
		return driver.Unavailable(err)
	}
	seeds, nodes := c.Nodes(), make([]*Node, len(members))
	for i, m := range members {
		var err error
		if at := slices.IndexFunc(seeds, func(seed *Node) bool { return seed.address == m.Address }); at >= 0 {
			nodes[i] = seeds[at]
		} else if nodes[i], err = c.newNode(m.Address); err != nil {
			return err
		}
		nodes[i].name, nodes[i].replica = m.Name, m.Replica
		nodes[i].report.Store(&report{at: time.Now()})
		if m.Leader {
			c.term.Store(&term{leader: i})
		}
	}
	c.nodes.Store(&nodes)
	c.replicated.Store(true)
	for _, n := range nodes {
		if !slices.Contains(seeds, n) {
			n.Start()
		}
		c.monitors.Go(func(ctx context.Context) { c.monitor(ctx, n) })
	}
	closeAll(slices.DeleteFunc(slices.Clone(seeds), func(seed *Node) bool { return slices.Contains(nodes, seed) }))
	return nil
}

// awaitNodes waits until a quorum of the nodes is up. It then gives the other nodes up to half the connect timeout to
// connect or to fail, so that the first Status is accurate.
func (c *Cluster) awaitNodes(ctx context.Context) error {
	var graceEnd time.Time
	for {
		// settled means that a leader is known, and that every node has either connected or failed to.
		settled := c.Status().HasQuorum()
		var missing []string
		for _, n := range c.Nodes() {
			if n.Up() {
				continue
			}
			failure := n.Failure()
			// refusal.go explains why one node may refuse valid credentials.
			if n.refusal() != nil { // not final, because a seed has accepted the same credentials
				c.reportRefusal(n)
			} else if transport.IsFinal(failure) {
				return failure
			}
			settled, missing = settled && failure != nil, append(missing, n.address)
		}
		up := c.hasQuorum((*Node).Up)
		if up && graceEnd.IsZero() {
			graceEnd = time.Now().Add(c.cfg.ConnectTimeout / 2)
		}
		if up && (settled || time.Now().After(graceEnd)) {
			return nil
		}
		if err := backoff.Sleep(ctx, startInterval); err != nil {
			if up {
				return nil
			}
			return fmt.Errorf("iggy.address: no connection to a quorum of the Iggy cluster; it advertises these unreachable nodes: %s: %w",
				strings.Join(missing, ", "), err)
		}
	}
}

// Close closes all connections.
func (c *Cluster) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.monitors.Stop()
	closeAll(c.Nodes())
}

func closeAll(nodes []*Node) {
	var closing sync.WaitGroup
	for _, n := range nodes {
		closing.Go(n.Close)
	}
	closing.Wait()
}

// Nodes returns all nodes. The caller must not modify the slice.
func (c *Cluster) Nodes() []*Node { return *c.nodes.Load() }

// ByReplica returns the node with the given codec.Member.Replica, or nil. A single server matches every number.
func (c *Cluster) ByReplica(replica uint8) *Node {
	for _, n := range c.Nodes() {
		if n.replica == replica || !c.Replicated() {
			return n
		}
	}
	return nil
}

// Replicated reports whether Start has found more than one node.
func (c *Cluster) Replicated() bool { return c.replicated.Load() }

// Up reports whether a single server is up, or a quorum of a cluster's nodes is reachable. A node of a cluster need
// not have a connection in every lane: one stalled partition can make writes time out and close their connections,
// although the node works.
func (c *Cluster) Up() bool {
	if c.Replicated() {
		return c.hasQuorum((*Node).Reachable)
	}
	return c.hasQuorum((*Node).Up)
}

func (c *Cluster) hasQuorum(is func(*Node) bool) bool { return c.count(is) >= c.quorum() }

func (c *Cluster) count(is func(*Node) bool) (count int) {
	for _, n := range c.Nodes() {
		if is(n) {
			count++
		}
	}
	return count
}

// quorum returns how many nodes a write to the metadata needs.
func (c *Cluster) quorum() int { return make(backend.StorageNodes, len(c.Nodes())).Quorum() }

// Status describes the nodes. It returns nil unless the cluster is Replicated.
func (c *Cluster) Status() backend.StorageNodes {
	if !c.Replicated() {
		return nil
	}
	leader, elected := c.elected()
	status := make(backend.StorageNodes, len(c.Nodes()))
	for i, n := range c.Nodes() {
		status[i] = backend.StorageNode{Name: n.name, Address: n.address, Reachable: n.Reachable(), Leader: elected && i == leader}
	}
	return status
}
