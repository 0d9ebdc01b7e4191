// Package streams is the state machine of the streams group protocol (KIP-1071). The
// scenario files in testdata show the rules at work.
//
// A streams group has the epochs and the reconciliation of package machine, but its
// members hold tasks instead of partitions. The first member brings the topology, which
// never changes. Tasks are assigned only while all its topics exist with the right
// partition counts. Until then the group is NotReady, and its members are told why.
//
// Two rules hold at all times, including for tasks that are being revoked:
//
//   - At most one member has a task as an active task.
//   - At most one member of a process has a task, because they share a state directory.
//
// A task changes its role on one member without being revoked first, so that the member
// keeps the task's state.
package streams

import (
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams/topology"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// assignorName is the name of the only assignor.
const assignorName = "sticky"

// The memory of a group's parts in bytes, not counting their strings. Each is more than
// the part takes in a snapshot.
const (
	memberBytes    = 768
	entryBytes     = 256 // a topic, config or subtopology, in the topology and its layout
	pairBytes      = 48  // a tag or a task offset
	taskBytes      = 256 // a copy of a task, in a target and with two holders
	partitionBytes = 8   // a copy of a source partition, in the list of endpoints
)

// Group is one streams group.
type Group struct {
	machine.Roster[*member]
	plan *plan // nil until the first member joins

	holders map[task][]*member
	roster  int64 // see profile.rosterSize
	// planBytes is the part of Bytes that stands for the plan. It shrinks only when the
	// members have released the tasks of earlier plans.
	planBytes int64

	catalog      uint64    // the version of the last catalog that was applied
	initialDelay time.Time // when the delay after the first member's join ends
	assignedAt   time.Time

	endpoints     int // members that have one
	endpointEpoch int32
	shutdownBy    string // the member that asked all to stop
}

var _ machine.Machine = (*Group)(nil)

// New returns a group without members. It must be discarded unless its first heartbeat
// succeeds.
func New(id string, env machine.Env) *Group {
	g := &Group{Roster: machine.NewRoster[*member](id, coordinator.TypeStreams, env), holders: map[task][]*member{}}
	g.Reported = g.State
	return g
}

// State adds NotReady to the states of the core.
func (g *Group) State() coordinator.State {
	if !g.Idle() && g.plan.layout.Problem != nil {
		return coordinator.NotReady
	}
	return g.Core.State()
}

// Tick removes the members whose session or rebalance timeout has passed.
func (g *Group) Tick(now time.Time) []group.Effect {
	if g.Expire(now, g.remove) {
		g.finish(now)
	}
	return nil
}

// finish ends every step.
func (g *Group) finish(now time.Time) {
	if g.Idle() || g.Core.State() == coordinator.Stable {
		g.chargePlan(g.plan.bytes)
	}
	if g.Finish(now, func() string { return assignorName }) {
		g.shutdownBy, g.holders = "", map[task][]*member{}
	}
}

func (g *Group) chargePlan(bytes int64) {
	g.Bytes += bytes - g.planBytes
	g.planBytes = bytes
}

// SubscribedTopics returns the topics that the topology reads, while there are members.
func (g *Group) SubscribedTopics() []string {
	if g.Idle() {
		return nil
	}
	var names []string
	for _, s := range g.plan.topology.Spec().Subtopologies {
		names = append(names, topology.Inputs(s)...)
	}
	return lists.Set(names)
}
