package member

import (
	"iter"
	"strings"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// View is the members and assignments at one moment. It and its results must not be modified.
type View struct {
	self       uuid.UUID
	content    *pairs.Map
	members    map[uuid.UUID]protocol.Member
	membership backend.Membership
}

func newView(self protocol.Header, content *pairs.Map) *View {
	members := protocol.ReadMembers(content)
	v := &View{
		self: self.Incarnation, content: content, members: protocol.ByIncarnation(members),
		membership: backend.Membership{Self: self.Node, Controller: backend.NoGateway},
	}
	for _, m := range members {
		if m.Announced {
			v.membership.Gateways = append(v.membership.Gateways, backend.Gateway{ID: m.Node, Endpoints: m.Endpoints, Leaving: m.Leaving})
		}
		if m.Ready {
			v.membership.Controller = m.Node
		}
	}
	scaleout.CompleteMembership(&v.membership, content.Scan(rosterPrefix))
	return v
}

var rosterPrefix = metastore.EntryPrefix(format.KindGateway)

// inView reports whether a change of a key changes the View.
func inView(key string) bool {
	return protocol.IsLeadership(key) || strings.HasPrefix(key, rosterPrefix)
}

// Membership returns the gateways that accept clients, and the controller.
func (v *View) Membership() backend.Membership { return v.membership }

// Leader returns the leader of a partition. A partition that is being released has none.
func (v *View) Leader(p backend.Partition) backend.Leader {
	a, _ := protocol.ReadAssignment(v.content, p)
	if _, led := v.members[a.Incarnation]; !led || a.Releasing {
		return backend.Leader{ID: backend.NoGateway, Epoch: a.Epoch}
	}
	return backend.Leader{ID: a.Node, Epoch: a.Epoch}
}

// PeerAddress returns the address of a member for package peer, or "".
func (v *View) PeerAddress(node int32) string {
	for _, m := range v.members {
		if m.Node == node {
			return m.Address
		}
	}
	return ""
}

// owns reports whether an assignment is this incarnation's. It has none once it has been removed.
func (v *View) owns(a protocol.Assignment) bool {
	_, isMember := v.members[v.self]
	return isMember && a.Incarnation == v.self
}

// own returns the assignment of a partition, and whether it is this incarnation's.
func (v *View) own(p backend.Partition) (protocol.Assignment, bool) {
	a, _ := protocol.ReadAssignment(v.content, p)
	return a, v.owns(a)
}

// OwnOf yields the assignments of this incarnation in one topic, by partition index.
func (v *View) OwnOf(topic uuid.UUID) iter.Seq2[int32, protocol.Assignment] {
	return func(yield func(int32, protocol.Assignment) bool) {
		for p, a := range protocol.AssignmentsOf(v.content, topic) {
			if v.owns(a) && !yield(p.Index, a) {
				return
			}
		}
	}
}

// handedOver reports whether this member has no partition, and none is free that another could take.
func (v *View) handedOver() bool {
	takers := false
	for _, m := range v.members {
		takers = takers || m.Eligible()
	}
	for _, a := range protocol.Assignments(v.content) {
		if _, led := v.members[a.Incarnation]; v.owns(a) || !led && takers {
			return false
		}
	}
	return true
}
