package control

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
)

// If the link between two machines fails, a gateway can lose one node of an Iggy cluster that the other nodes still
// reach. Iggy then elects no other primary for that node's partitions, so this gateway could not serve them until the
// link returns. A member therefore leads no partitions while another one reaches more nodes. If a node is down, all
// members reach equally many, and nothing moves.

// cutOffLeases is for how many lease times a member must reach fewer nodes. The members notice a node's failure or
// return at different times.
const cutOffLeases = 2

// markCutOff updates protocol.Member.CutOff. Only a member that could take over counts for the comparison, so one always
// stays eligible.
func (c *Controller) markCutOff(ctx context.Context, members []protocol.Member) {
	most := 0
	for _, m := range members {
		m.CutOff = false
		if m.Eligible() {
			most = max(most, c.nodesReachedBy(m))
		}
	}
	for _, m := range members {
		reached := c.nodesReachedBy(m)
		fewer := reached > 0 && reached < most
		s := c.sessions.update(m.Incarnation, func(s *session) { s.noteFewerNodes(fewer) })
		switch node := zap.Int32("node_id", m.Node); {
		case fewer && !m.CutOff && time.Since(s.fewerSince) >= cutOffLeases*c.cfg.LeaseTime:
			if c.update(ctx, m, func(m *protocol.Member) { m.CutOff = true }) == nil {
				c.Log.Warn("a gateway reaches fewer Iggy nodes than another does, so its partitions move; check the network between the machines", node)
			}
		case !fewer && m.CutOff:
			if c.update(ctx, m, func(m *protocol.Member) { m.CutOff = false }) == nil {
				c.Log.Info("a gateway reaches as many Iggy nodes as the others again", node)
			}
		}
	}
}

// nodesReachedBy returns 0 if a member has not reported a number, as on a single server.
func (c *Controller) nodesReachedBy(m protocol.Member) int {
	if m.Incarnation == c.cfg.Incarnation && c.ReachableNodes != nil { // it renews no lease
		return c.ReachableNodes()
	}
	return c.sessions.get(m.Incarnation).reachableNodes
}

func (s *session) noteFewerNodes(fewer bool) {
	switch {
	case !fewer:
		s.fewerSince = time.Time{}
	case s.fewerSince.IsZero():
		s.fewerSince = time.Now()
	}
}
