package member

import (
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

var _ journal.Deployment = (*Member)(nil)

// Observe implements journal.Deployment. The journal confirms the lease while no controller responds.
// It also shows a revocation, which is final. A member that waited for its lease to run out would go
// on naming itself as the leader of partitions that have moved.
func (m *Member) Observe(content journal.View, at time.Time) {
	if !m.lease.begun() {
		return
	}
	m.lease.observe(at, m.listedIn(content))
	if stored, _ := protocol.ReadMember(content, m.cfg.NodeID); stored.Incarnation == m.cfg.Incarnation && stored.Revoked {
		m.lease.end(protocol.ErrNotMember)
	}
}

// Yields reports whether another member should succeed the controller, and so may claim the journal first.
//
// A controller that the others cannot call renews no lease, and so removes them all. A gateway that
// takes partitions has proven that it can be called. One that takes none therefore yields to those.
// It goes by the node ID, so that a gateway that has just crashed and restarted does not yield.
func (m *Member) Yields(content journal.View) bool {
	eligible := slices.DeleteFunc(protocol.ReadMembers(content), func(other protocol.Member) bool { return !other.Eligible() })
	takesPartitions := slices.ContainsFunc(eligible, func(other protocol.Member) bool { return other.Node == m.cfg.NodeID })
	hasSuccessor := slices.ContainsFunc(eligible, func(other protocol.Member) bool { return !other.Promoted })
	return hasSuccessor && !takesPartitions
}

// listedIn reports whether a journal has this member, and has not revoked it.
func (m *Member) listedIn(content journal.View) bool {
	stored, _ := protocol.ReadMember(content, m.cfg.NodeID)
	return stored.Incarnation == m.cfg.Incarnation && !stored.Revoked
}

// Gone implements journal.Deployment. A controller that does not respond may only be slow.
func (m *Member) Gone(ctx context.Context, holder uuid.UUID, address string) bool {
	_, err := protocol.Probe.Call(ctx, m.client.peers, address, holder)
	return err != nil && ctx.Err() == nil
}

// probe handles protocol.Probe.
func (m *Member) probe(_ context.Context, incarnation uuid.UUID) (peer.Empty, error) {
	if incarnation != m.cfg.Incarnation || m.lease.check() != nil {
		return peer.Empty{}, protocol.ErrNotMember
	}
	return peer.Empty{}, nil
}

// Unreachable returns an error while the controller cannot call this member.
func (m *Member) Unreachable() error {
	if self := m.View().members[m.cfg.Incarnation]; self.Unreachable {
		return self.UnreachableError()
	}
	return nil
}
