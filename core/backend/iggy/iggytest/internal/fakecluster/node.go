package fakecluster

import (
	"errors"
	"net"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// Node is a node of a Cluster. The cluster's mu guards its state.
type Node struct {
	cluster *Cluster
	port    porttest.Reservation

	listener       net.Listener // nil while the node is not running
	sessions       map[*session]struct{}
	paused, cutOff bool
	// leftAt is when the node was last connected to the others.
	leftAt time.Time
	// restartedAt is when the node last started. It is zero once all nodes have been connected since.
	restartedAt time.Time
	// laggingSince is zero unless Lag is in effect.
	laggingSince time.Time
	// partitionsSince is zero unless LagInPartitions is in effect, which holds back only the partitions' logs, and not
	// the metadata.
	partitionsSince time.Time
	// wasLeader and wasPrimary are what a node that is cut off believes itself to be.
	wasLeader, wasPrimary bool
}

// Address is host:port.
func (n *Node) Address() string { return n.port.String() }

func (n *Node) connected() bool { return n.listener != nil && !n.paused && !n.cutOff }

// replaceable reports whether the node has been gone for the election time.
func (n *Node) replaceable() bool {
	return !n.connected() && time.Since(n.leftAt) >= n.cluster.electionTime
}

// horizon is the time up to which the node has applied what other nodes committed.
func (n *Node) horizon() time.Time {
	horizon := time.Now().Add(-replicationLag)
	if n.cutOff && n.leftAt.Before(horizon) {
		horizon = n.leftAt
	}
	if !n.laggingSince.IsZero() && n.laggingSince.Before(horizon) {
		horizon = n.laggingSince
	}
	return horizon
}

// change runs apply, which changes the node's state, and then updates what depends on that state.
func (n *Node) change(apply func()) {
	c := n.cluster
	c.mu.Lock()
	defer c.mu.Unlock()
	c.holdElections()
	if n.connected() {
		n.leftAt, n.wasLeader, n.wasPrimary = time.Now(), c.leader == n, c.primary == n
	}
	// A real node that returns can catch up with the metadata, which has the deletions of segments, before it catches up
	// with the partitions' logs, which have the consumer offsets that limit them. To imitate that, the node applies the
	// deletions against the offsets that it had before this change. partitionHorizon is the time of those (deletions.go).
	horizon := n.partitionHorizon()
	apply()
	if n.connected() {
		n.applyDeletions(horizon)
	}
	if c.connected() == len(c.nodes) {
		for _, other := range c.nodes {
			other.restartedAt = time.Time{}
		}
	}
	c.changed.Broadcast()
}

// Start accepts connections.
func (n *Node) Start() (err error) {
	n.change(func() {
		if n.listener != nil {
			err = errors.New("fakecluster: the node is already running")
			return
		}
		var listener net.Listener
		if listener, err = n.port.Listen(); err == nil {
			n.listener, n.restartedAt = listener, time.Now()
			n.cluster.running.Go(func() { n.accept(listener) })
		}
	})
	return err
}

func (n *Node) accept(listener net.Listener) {
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		s := &session{node: n, client: client}
		n.cluster.mu.Lock()
		n.sessions[s] = struct{}{}
		if n.listener != listener {
			s.close()
		}
		n.cluster.mu.Unlock()
		if server := n.cluster.attached; server != nil {
			server.Serve(socket{client, s}, slices.Index(n.cluster.nodes, n))
		} else {
			n.cluster.running.Go(s.serve)
		}
	}
}

// Kill closes the listener and all connections.
func (n *Node) Kill() {
	n.change(func() {
		if n.listener != nil {
			_ = n.listener.Close()
		}
		n.listener, n.paused = nil, false
		n.closeSessions()
	})
}

// DropClients closes all connections.
func (n *Node) DropClients() { n.change(n.closeSessions) }

func (n *Node) closeSessions() {
	for s := range n.sessions {
		s.close()
	}
}

// Pause makes the node silent. After Resume, it handles the requests that it has received.
func (n *Node) Pause() { n.change(func() { n.paused = true }) }

// Resume ends Pause.
func (n *Node) Resume() { n.change(func() { n.paused = false }) }

// CutOff separates the node from the others. It keeps serving reads. If it was the leader,
// it still claims to be, and accepts writes that it never answers.
func (n *Node) CutOff() { n.change(func() { n.cutOff = true }) }

// Rejoin ends CutOff.
func (n *Node) Rejoin() { n.change(func() { n.cutOff = false }) }

// Lag hides from the node what other nodes commit from now on.
func (n *Node) Lag() (catchUp func()) {
	n.change(func() { n.laggingSince = time.Now() })
	return func() { n.change(func() { n.laggingSince = time.Time{} }) }
}
