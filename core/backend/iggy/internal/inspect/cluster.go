package inspect

import (
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
)

// nodes returns nil unless the server is a cluster.
func (i Inspector) nodes() backend.StorageNodes {
	if i.Server == nil || i.Server.Capabilities().Cluster == nil {
		return nil
	}
	return i.Server.Capabilities().Cluster.Status()
}

// CheckCluster reports the nodes and the quorum of a cluster.
func (i Inspector) CheckCluster() {
	nodes := i.nodes()
	if nodes == nil {
		return
	}
	described := make([]string, len(nodes))
	for j, n := range nodes {
		state := "follower"
		switch {
		case !n.Reachable:
			state = "unreachable"
		case n.Leader:
			state = "leader"
		}
		described[j] = fmt.Sprintf("%s at %s: %s", n.Name, n.Address, state)
	}
	summary := fmt.Sprintf("%d of the Iggy cluster's %d nodes are reachable, and writes need %d", nodes.Reachable(), len(nodes), nodes.Quorum())
	if nodes.ElectionQuorum() != nodes.Quorum() {
		summary += fmt.Sprintf(" and elections %d", nodes.ElectionQuorum())
	}
	field := zap.String("nodes", strings.Join(described, ", "))
	switch {
	case nodes.Reachable() < len(nodes):
		i.warn(summary+"; start the others, or make their advertised addresses reachable from the gateway", field)
	case !nodes.HasQuorum():
		i.warn(summary+", but they have no leader; if that lasts, check the connections between the nodes", field)
	default:
		i.note(summary, field)
	}
	if len(i.Client.Addresses()) == 1 {
		i.note("iggy.address names one node, so the gateway cannot start while that node is down; list all nodes, separated by commas")
	}
	i.note("support for Iggy clusters is a preview, because Apache has fixed faults of clusters since Iggy 0.10.0; read docs/reference/deployment.md")
}
