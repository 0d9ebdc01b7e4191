package member

import (
	"iter"
	"sync"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
)

// Assignment is this member's leadership of a partition.
type Assignment struct {
	// Term is the number for fence.NewTerm. A partition that comes back has a higher one.
	Term uint32
	// Epoch is the leader epoch.
	Epoch int32
	// Releasing is true if the member has to stop the partition and call Released.
	Releasing bool
}

// View is the members and assignments at one moment. It and its results must not be modified.
type View struct {
	self       uuid.UUID
	content    *pairs.Map
	members    map[uuid.UUID]protocol.Member
	membership backend.Membership
	own        func() map[backend.Partition]Assignment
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
	v.own = sync.OnceValue(func() map[backend.Partition]Assignment {
		own := map[backend.Partition]Assignment{}
		if _, ok := v.members[self.Incarnation]; !ok {
			return own
		}
		for p, a := range protocol.Assignments(content) {
			if a.Incarnation == self.Incarnation {
				own[p] = Assignment{a.Term, a.Epoch, a.Releasing}
			}
		}
		return own
	})
	return v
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

// Own returns the assignments of this incarnation.
func (v *View) Own() map[backend.Partition]Assignment { return v.own() }

// OwnOf yields the assignments of this incarnation in one topic, by partition index.
func (v *View) OwnOf(topic uuid.UUID) iter.Seq2[int32, Assignment] {
	return func(yield func(int32, Assignment) bool) {
		_, isMember := v.members[v.self]
		for p, a := range protocol.AssignmentsOf(v.content, topic) {
			if isMember && a.Incarnation == v.self && !yield(p.Index, Assignment{a.Term, a.Epoch, a.Releasing}) {
				return
			}
		}
	}
}

// handedOver reports whether this member has no partition, and none is free that another could take.
func (v *View) handedOver() bool {
	if len(v.Own()) > 0 {
		return false
	}
	takers := false
	for _, m := range v.members {
		takers = takers || m.Eligible()
	}
	for _, a := range protocol.Assignments(v.content) {
		if _, led := v.members[a.Incarnation]; !led {
			return !takers
		}
	}
	return true
}
