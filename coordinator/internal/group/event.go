package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// Call identifies a request that awaits a response. The caller of Step chooses the number.
type Call uint64

// Event is an input to a group: one of the types below, or [SaveFailed].
type Event interface {
	apply(g *Group, now time.Time)
}

// Join is a JoinGroup request. It may be "parked": it then waits for other members, and a later
// Step or Tick returns its response.
type Join struct {
	Call    Call
	Request coordinator.JoinRequest
	// NewID is the member ID to assign if the client needs one; see [MemberID]. It may be
	// empty if the request has a member ID.
	NewID string
	// Room is the reserved capacity: the members and bytes by which the group may grow. The caller
	// has counted them against the limits for all groups; see [Join.Cost].
	Room Usage
}

// Sync is a SyncGroup request. It may be parked.
type Sync struct {
	Call    Call
	Request coordinator.SyncRequest
	Room    Usage // the reserved capacity, as in Join; see [Sync.Cost]
}

// Heartbeat is a Heartbeat request.
type Heartbeat struct {
	Call    Call
	Request coordinator.HeartbeatRequest
}

// CheckCommit is the membership check of an OffsetCommit request. It needs the same fields as a
// heartbeat.
type CheckCommit struct {
	Call    Call
	Request coordinator.HeartbeatRequest
}

// Leave is a LeaveGroup request.
type Leave struct {
	Call       Call
	Identities []coordinator.Identity
}

// Disconnect reports that the client no longer waits for the response to Call. It has no
// Effect of its own, and is ignored if the call is not parked. If a timeout completes the call
// in the same step, the call still gets its Effect.
type Disconnect struct {
	Call Call
}

// Effect is the response to one call. The type of the call's event determines which field is set.
type Effect struct {
	Call  Call
	Join  coordinator.JoinResult // Join
	Sync  coordinator.SyncResult // Sync
	Code  coordinator.Code       // Heartbeat, CheckCommit, and the top-level code of Leave
	Codes []coordinator.Code     // Leave: one for each identity
}

// Step applies an event at the given time, after applying the timeouts that have passed.
func (g *Group) Step(now time.Time, e Event) []Effect {
	e.apply(g, now)
	return g.endStep(now)
}

// Tick applies the timeouts that have passed by now.
func (g *Group) Tick(now time.Time) []Effect {
	g.tick(now)
	return g.endStep(now)
}

// endStep runs at the end of Step and Tick, and returns the responses that they produced.
func (g *Group) endStep(now time.Time) []Effect {
	g.recordIfEmptied(now)
	if g.Empty() { // no members, no member IDs that await a join, and no persistent state
		g.reset()
	}
	out := g.responses
	g.responses = nil
	return out
}

func (g *Group) respondJoin(c Call, r coordinator.JoinResult) {
	g.responses = append(g.responses, Effect{Call: c, Join: r})
}

func (g *Group) respondSync(c Call, r coordinator.SyncResult) {
	g.responses = append(g.responses, Effect{Call: c, Sync: r})
}

func (g *Group) respondCode(c Call, code coordinator.Code) {
	g.responses = append(g.responses, Effect{Call: c, Code: code})
}
