package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// A node of a cluster checks credentials against the metadata that it has applied. If it lags behind, it can refuse
// valid ones. A refusal by one node must therefore not end the gateway's start.
//
// refusalGrace is how long a node must keep refusing the credentials before the refusal counts. A healthy follower
// lags by up to half a second. The wait also applies to a single server, because the gateway learns only after a
// login whether a server belongs to a cluster.
const refusalGrace = time.Second

// awaitSeed is WaitUp, except that a refusal of the credentials is final only once all seeds have
// kept refusing them. A seed that is unreachable or slow may be the only one that is up to date.
func (c *Cluster) awaitSeed(ctx context.Context, seed *Node) error {
	for {
		err := seed.WaitUp(ctx)
		if !errors.As(err, new(*node.Refusal)) || c.count((*Node).keepsRefusing) == len(c.Nodes()) {
			return err
		}
		if seed.keepsRefusing() && slices.ContainsFunc(c.Nodes(), func(n *Node) bool { return n.refusal() == nil }) {
			c.reportRefusal(seed)
		}
		if ended := backoff.Sleep(ctx, startInterval); ended != nil {
			return fmt.Errorf("%s: %w", err.Error(), ended) // not final, so that the other seeds' errors are reported too
		}
	}
}

// refusal returns nil unless the node's last login has failed for its credentials.
func (n *Node) refusal() *node.Refusal {
	refusal, _ := errors.AsType[*node.Refusal](n.Failure())
	return refusal
}

// keepsRefusing reports whether the node's refusals have lasted for refusalGrace.
func (n *Node) keepsRefusing() bool {
	latest := n.refusal()
	if latest == nil {
		return false
	}
	n.firstRefusal.CompareAndSwap(nil, latest)
	return latest.At.Sub(n.firstRefusal.Load().At) >= refusalGrace
}

// reportRefusal logs once for each node.
func (c *Cluster) reportRefusal(n *Node) {
	n.warning.Do(func() {
		c.opts.Log.Warn("an Iggy node refuses the gateway's credentials; it may lag behind the other nodes, so the gateway keeps trying",
			zap.String("address", n.address), zap.Error(n.Failure()))
	})
}
