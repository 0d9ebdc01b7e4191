package cluster

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// This file finds out which node is the metadata leader. One node's view may be out of date, so the gateway keeps
// asking all nodes, and believes a quorum. route.go uses the result to choose the node for a request.

// monitorInterval is how often each node is asked for its leader.
const monitorInterval = 250 * time.Millisecond

// report is what a node last said about the cluster. The node's own view may be out of date.
type report struct {
	at     time.Time
	leader string // its name, or "" if the node knows none
}

// term is the time during which a quorum of the nodes names the same metadata leader.
// Terms are compared by identity.
type term struct {
	leader int // an index into Cluster.Nodes
	number int // counts the terms that the gateway has seen before
}

// monitor follows one node's view of the leader until ctx ends.
func (c *Cluster) monitor(ctx context.Context, n *Node) {
	for {
		interval := monitorInterval
		if members, err := n.members(ctx); err == nil {
			r := &report{at: time.Now()}
			for _, m := range members {
				if m.Leader {
					r.leader = m.Name
				}
			}
			n.report.Store(r)
			n.respondingSince.CompareAndSwap(nil, &r.at)
			c.followElection()
		} else {
			n.respondingSince.Store(nil)
			if n.report.Load().leader == "" {
				interval /= 5 // a start may be waiting for this node
			}
		}
		if backoff.Sleep(ctx, interval) != nil {
			return
		}
	}
}

// elected returns the node that most nodes currently name as the leader, if they are a quorum.
func (c *Cluster) elected() (leader int, ok bool) {
	most := c.quorum() - 1
	for i, candidate := range c.Nodes() {
		switch votes := c.count(func(n *Node) bool { return n.Reachable() && n.report.Load().leader == candidate.name }); {
		case votes > most:
			leader, most, ok = i, votes, true
		case votes == most:
			ok = false // two halves of the cluster disagree
		}
	}
	return leader, ok
}

// followElection begins a new term if the leader has changed.
func (c *Cluster) followElection() {
	old := c.term.Load()
	if leader, ok := c.elected(); ok && leader != old.leader && c.term.CompareAndSwap(old, &term{leader, old.number + 1}) {
		n := c.Nodes()[leader]
		c.opts.Log.Info("the Iggy cluster has a new leader", zap.String("node", n.name), zap.String("address", n.address))
	}
}
