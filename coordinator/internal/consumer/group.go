package consumer

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
)

// Group is a group that uses either the classic protocol or the consumer group protocol, and
// switches between them as members join and leave. It starts as an empty classic group. Most of its
// methods delegate to the state machine of the current protocol, and have the same contract as
// those of [group.Group].
type Group struct {
	id      string
	env     *Env
	account machine.Account // tracks reserved capacity and unsaved changes, across changes of protocol
	// Exactly one of classic and consumer is set.
	classic    *group.Group
	consumer   *state
	rebalances uint32 // the number of rebalances completed before the last change of protocol
}

var _ machine.Machine = (*Group)(nil)

// protocolMachine is the interface that the state machines of both protocols implement.
type protocolMachine interface {
	Step(now time.Time, e group.Event) []group.Effect
	Tick(now time.Time) []group.Effect
	EndSession(now time.Time, memberID string)
	Postpone(d time.Duration)
	Next() time.Time
	AllExpired(now time.Time) bool
	Mark() group.Mark
	Idle() bool
	List() coordinator.Listing
	History() []coordinator.Rebalance
	MemberIDs() []string
	HasMember(id string) bool
	Generation() int32
	EmptySince() time.Time
	LastCommit() time.Time
	Snapshot() []byte
}

// New returns an empty group.
func New(id string, env *Env) *Group {
	return &Group{id: id, env: env, classic: env.newClassic(id)}
}

func (g *Group) current() protocolMachine {
	if g.consumer != nil {
		return g.consumer
	}
	return g.classic
}

// Classic returns the classic group, or nil if g is a consumer group.
func (g *Group) Classic() *group.Group { return g.classic }

// MemberIDs returns the IDs of all members.
func (g *Group) MemberIDs() []string { return g.current().MemberIDs() }

// HasMember reports whether the group has a member with the ID.
func (g *Group) HasMember(id string) bool { return g.current().HasMember(id) }

// EndSession makes a member's session end at now, so that the next Tick removes it.
func (g *Group) EndSession(now time.Time, memberID string) { g.current().EndSession(now, memberID) }

// Postpone moves every session and rebalance timeout later by d.
func (g *Group) Postpone(d time.Duration) { g.current().Postpone(d) }

// Step applies a request of the classic protocol, and returns the responses that are ready. A
// JoinGroup or SyncGroup that must wait for other members is "parked", and a later call returns its
// response.
func (g *Group) Step(now time.Time, e group.Event) []group.Effect {
	if g.consumer != nil {
		g.Tick(now) // returns no responses, because no request waits in a consumer group
	}
	if g.consumer == nil {
		return g.classic.Step(now, e)
	}
	if join, ok := e.(group.Join); ok {
		if g.consumer.Idle() && join.Request.MemberID == "" {
			return g.joinEmpty(now, join) // turns g into a classic group if the member is admitted
		}
		// Members and bytes count against limits for all groups, so a group reserves them before it
		// grows. The allowance is the size that it may reach without reserving more. join.Room is
		// the capacity that the caller has already reserved for this request.
		g.account.SetAllowance(machine.AddUsage(g.consumer.Usage(), join.Room))
	}
	effects := g.consumer.Step(now, e)
	g.afterRequest(now) // may turn g back into a classic group
	return effects
}

// Tick applies the timeouts that have passed by now.
func (g *Group) Tick(now time.Time) []group.Effect {
	effects := g.current().Tick(now)
	g.afterRequest(now)
	return effects
}

// Heartbeat applies a ConsumerGroupHeartbeat request that has passed [Check]. It also
// returns the responses to parked calls of the classic protocol.
func (g *Group) Heartbeat(now time.Time, h Heartbeat) (Response, []group.Effect) {
	effects := g.Tick(now)
	// franz-go omits the instance ID when a static member leaves. Kafka rejects such a request.
	// Here it is accepted if the member ID belongs to a static member.
	if r := h.Request; r.Epoch == coordinator.StaticLeaveEpoch && r.InstanceID == nil && !g.isStatic(r.MemberID) {
		return refuse(coordinator.InvalidRequest, "InstanceId can't be null."), effects
	}
	g.account.SetAllowance(g.Mark().Usage) // that is the current size, so any growth must be reserved
	if g.consumer != nil {
		response := g.consumer.heartbeat(now, h)
		g.afterRequest(now)
		return response, effects
	}
	if h.Request.Epoch != coordinator.JoinEpoch {
		return g.refuseUnknownMember(h.Request), effects
	}
	// The member joins a classic group. upgrade builds a consumer group from it and applies the
	// heartbeat to that. g switches to the new group only if the heartbeat succeeds.
	upgraded, response := g.upgrade(now, h)
	if response.Code == coordinator.None {
		effects = append(effects, g.classic.Abandon()...) // the responses make the waiting members rejoin
		g.switchProtocol(nil, upgraded)
	}
	return response, effects
}

func (g *Group) isStatic(memberID string) bool {
	if g.consumer == nil {
		return false
	}
	m := g.consumer.Find(memberID)
	return m != nil && m.Instance != ""
}

// refuseUnknownMember responds to a member of a consumer group that no longer exists. Clients treat
// Kafka's GROUP_ID_NOT_FOUND as fatal, whereas UNKNOWN_MEMBER_ID makes them rejoin. So only a member that
// leaves a missing persistent group gets Kafka's code.
func (g *Group) refuseUnknownMember(r coordinator.ConsumerHeartbeatRequest) Response {
	if g.env.Keep && g.Empty() && r.Epoch < 0 {
		return refuse(coordinator.GroupIDNotFound, "Group %s not found.", g.id)
	}
	return responseOf(machine.UnknownMember(g.id, r.MemberID))
}

// CheckFetch returns None if a member may fetch committed offsets, and otherwise the error code.
func (g *Group) CheckFetch(memberID string, epoch int32) coordinator.Code {
	if g.consumer == nil {
		return coordinator.None
	}
	return g.consumer.checkFetch(memberID, epoch)
}

// switchProtocol replaces the group's state with that of the other protocol. Exactly one of the
// arguments must be nil.
func (g *Group) switchProtocol(classic *group.Group, consumer *state) {
	g.rebalances = g.Mark().Rebalances
	g.classic, g.consumer = classic, consumer
}

// Reserved returns the capacity that the group has reserved through [Env.Reserve] since the last
// call.
func (g *Group) Reserved() group.Usage { return g.account.Reserved() }

// Mark returns the group's size, state and rebalance count, for the coordinator's totals.
func (g *Group) Mark() group.Mark {
	mark := g.current().Mark()
	mark.Rebalances += g.rebalances
	return mark
}

// Next returns the earliest time at which a timeout can expire, or zero if none is running.
func (g *Group) Next() time.Time { return g.current().Next() }

// AllExpired reports whether Tick would leave no member. It changes nothing.
func (g *Group) AllExpired(now time.Time) bool { return g.current().AllExpired(now) }

// Parked returns the number of calls that wait for a response.
func (g *Group) Parked() int {
	if g.classic == nil {
		return 0
	}
	return g.classic.Parked()
}

// Idle reports whether the group has no members and no pending member IDs.
func (g *Group) Idle() bool { return g.current().Idle() }

// Empty reports whether the group holds nothing and may be discarded.
func (g *Group) Empty() bool { return g.classic != nil && g.classic.Empty() }

// Forget discards the persistent state of a group without members, so that [Group.Empty] becomes
// true.
func (g *Group) Forget() {
	if g.consumer != nil && g.Idle() {
		g.switchProtocol(g.env.newClassic(g.id), nil)
	}
	if g.classic != nil {
		g.classic.Forget()
	}
}

// Generation returns the generation or the group epoch.
func (g *Group) Generation() int32 { return g.current().Generation() }

// EmptySince returns when the last member left, or zero.
func (g *Group) EmptySince() time.Time { return g.current().EmptySince() }

// LastCommit returns when a client outside the group last committed, or zero.
func (g *Group) LastCommit() time.Time { return g.current().LastCommit() }

// List returns the group as ListGroups shows it.
func (g *Group) List() coordinator.Listing { return g.current().List() }

// History returns the last rebalances since the protocol changed, oldest first.
func (g *Group) History() []coordinator.Rebalance { return g.current().History() }

// AwaitedMembers returns the members that a rebalance waits for; see [coordinator.RebalanceWatcher].
func (g *Group) AwaitedMembers() map[string]time.Time {
	if g.classic != nil {
		return group.AwaitedMembers(g.classic)
	}
	return g.consumer.AwaitedMembers()
}

// Snapshot returns the state to save; see [Restore].
func (g *Group) Snapshot() []byte { return g.current().Snapshot() }

// Dirty reports whether the group has changed since the last call of [Group.TakeUnsaved]. Unlike
// TakeUnsaved, it does not clear the dirty flag.
func (g *Group) Dirty() bool {
	if g.classic != nil {
		return g.classic.Dirty()
	}
	return g.account.Dirty()
}

// TakeUnsaved reports whether and how the group has changed since the last call, so that the caller can
// save it. It clears the dirty flag.
func (g *Group) TakeUnsaved() group.Unsaved {
	if g.classic != nil {
		return g.classic.TakeUnsaved()
	}
	return g.account.TakeUnsaved()
}

// Revision returns the number of the group's latest change. A caller that saves a Snapshot passes
// this number to MarkSaved afterwards.
func (g *Group) Revision() uint64 { return g.account.Revision() }

// MarkSaved records that the snapshot of a revision is stored.
func (g *Group) MarkSaved(revision uint64) { g.account.MarkSaved(revision) }
