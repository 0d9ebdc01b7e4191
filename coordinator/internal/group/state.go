package group

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// The phases of a group. There is no empty phase: a group without members is preparing, and
// waits for its first member.
const (
	preparing  = coordinator.PreparingRebalance
	completing = coordinator.CompletingRebalance
	stable     = coordinator.Stable
)

// Group is the state of one group. See the package comment for its use.
type Group struct {
	// OnOverdue, unless nil, is called for each member that is removed because it has timed out
	// while a rebalance waited for it. It must not call the group.
	OnOverdue func(group string, m coordinator.MemberDescription)

	id  string
	cfg *coordinator.Config

	phase        coordinator.State
	generation   int32  // 0 until the first join completes
	protocolType string // "" while there are no members, except in a persistent group
	protocol     string // the selected protocol; it stays set during the next join phase
	leader       *member

	members         []*member            // sorted by member id
	byInstance      map[string]*member   // the static members, by instance ID
	pendingIDs      map[string]time.Time // IDs given to clients that have not joined with them yet, and when they expire
	protocolSupport map[string]int       // for each protocol name, the number of members that list it

	firstRebalance    bool // no join phase has completed since the first member arrived
	joinedDuringDelay bool // another member arrived during the current initial delay
	joinedCount       int  // how many members have sent JoinGroup in the current join phase

	rebalanceStart time.Time // when the rebalance began
	joinDeadline   time.Time // set while preparing
	syncDeadline   time.Time // set while completing or stable
	// nextExpiry is a lower bound for the next expiry of a session, a first join or a pending ID.
	// Renewing a session only moves its deadline later, so the bound stays valid without an
	// update. Before that time, nothing can have expired.
	nextExpiry time.Time

	parkedCalls map[Call]*member // the parked calls: JoinGroup and SyncGroup requests that wait for a response
	responses   []Effect         // the responses to the event that is being handled (the current step)

	// These fields are for a persistent group, which is saved and outlives its members; see NewPersistent.
	persistent      bool    // the group follows the rules for persistent groups
	existsWhenEmpty bool    // the group exists even without members
	justEmptied     bool    // the current step removed the last member
	unsaved         Unsaved // changes since the last call of TakeUnsaved
	emptySince      instant // when the last member left
	lastCommit      instant // when a client that is not a member last committed

	reason     reason   // why the current rebalance started
	rebalances uint32   // the number of completed rebalances
	history    []record // the most recent of them, oldest first

	sums        *sums // the total sizes of the members' fields, for DescribeGroups; may be nil
	rosterBytes int64 // upper bound for the size of the leader's member list
	bytes       int64 // memory held by members and pending IDs
}

// New returns an empty group. The configuration is shared, not copied, and must be valid.
func New(id string, cfg *coordinator.Config) *Group {
	g := &Group{id: id, cfg: cfg}
	g.reset()
	return g
}

// reset returns the group to its initial state, so a group that is recreated starts at
// generation 1 again. That is safe because its member IDs are new, and membership is checked
// before the generation.
func (g *Group) reset() {
	*g = Group{
		id: g.id, cfg: g.cfg, responses: g.responses, phase: preparing, firstRebalance: true,
		persistent: g.persistent, rebalances: g.rebalances, OnOverdue: g.OnOverdue,
	}
}

// becomeEmpty clears the group's state after its last member is removed. Pending IDs and the
// generation stay, in case the group continues to exist. A persistent group also keeps its
// protocol type and, as in Kafka, starts a new generation.
func (g *Group) becomeEmpty() {
	g.phase, g.firstRebalance, g.joinedDuringDelay = preparing, true, false
	g.protocol, g.leader, g.joinedCount = "", nil, 0
	if g.persistent && g.generation > 0 {
		g.existsWhenEmpty, g.justEmptied = true, true
		g.generation = nextGeneration(g.generation)
		g.trimHistory()
		// There may be very many empty groups, so free their memory.
		g.members, g.byInstance, g.protocolSupport, g.parkedCalls, g.sums = nil, nil, nil, nil, nil
		if len(g.pendingIDs) == 0 {
			g.pendingIDs, g.nextExpiry = nil, time.Time{} // so the group needs no timer
		}
	}
	if !g.existsWhenEmpty {
		g.protocolType = ""
	}
	g.rebalanceStart, g.joinDeadline, g.syncDeadline = time.Time{}, time.Time{}, time.Time{}
}

// Empty reports whether the group has no members, no pending IDs and no persistent state, and
// so may be discarded. It is not a test for Kafka's state Empty.
func (g *Group) Empty() bool { return g.Idle() && !g.existsWhenEmpty }

// Parked returns how many calls wait for a response.
func (g *Group) Parked() int { return len(g.parkedCalls) }

// Next returns a lower bound for the next deadline, or zero if there is none. If the bound is
// too early, a Tick at that time only recomputes it.
func (g *Group) Next() time.Time {
	return earliest(g.nextExpiry, earliest(g.joinDeadline, g.syncDeadline))
}

// earliest returns the earlier of two times. A zero time means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// passed reports whether a deadline is set and not after now.
func passed(deadline, now time.Time) bool { return !deadline.IsZero() && !now.Before(deadline) }

// scheduleExpiry lowers g.nextExpiry to a new deadline, if that is earlier.
func (g *Group) scheduleExpiry(expiry time.Time) { g.nextExpiry = earliest(g.nextExpiry, expiry) }

// longestRebalanceTimeout returns the longest rebalance timeout of the members.
func (g *Group) longestRebalanceTimeout() time.Duration {
	var d time.Duration
	for _, m := range g.members {
		d = max(d, m.rebalanceTimeout)
	}
	return d
}
