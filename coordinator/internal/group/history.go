package group

import (
	"math"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// This file keeps the history of a group's recent rebalances, and summarizes the group for the
// coordinator's totals.

// instant is a compact time: milliseconds since the Unix epoch.
type instant int64

// never is the zero instant, which stands for a time that is not set.
const never instant = 0

func instantOf(t time.Time) instant { return instant(t.UnixMilli()) }

func (i instant) time() time.Time {
	if i == never {
		return time.Time{}
	}
	return time.UnixMilli(int64(i))
}

// reason is why a rebalance was started.
type reason uint8

const (
	firstMember reason = iota
	memberJoined
	memberLeft
	memberExpired
	memberReplaced
	leaderRejoined
	protocolsChanged
	syncMissed
	notSaved
	restored
	downgraded
)

var reasons = [...]string{
	firstMember:      "the first member joined",
	memberJoined:     "a member joined",
	memberLeft:       "a member left",
	memberExpired:    "a member's session ended",
	memberReplaced:   "a static member came back",
	leaderRejoined:   "the leader joined again",
	protocolsChanged: "a member changed what it subscribes to",
	syncMissed:       "a member did not come for its assignment",
	notSaved:         "the assignments could not be saved",
	restored:         "the gateway started again in the middle of a rebalance",
	downgraded:       "the last member with the consumer protocol left",
}

// record is one entry of the history. It is a compact form of [coordinator.Rebalance], because
// every group keeps several.
type record struct {
	began      instant
	duration   int32 // ms
	generation int32
	members    int32
	reason     reason
	protocol   string
}

// emptyHistory is how many rebalances a group without members remembers. It is small
// because there may be very many such groups.
const emptyHistory = 3

// recordRebalance adds a completed rebalance to the history.
func (g *Group) recordRebalance(now time.Time) {
	g.rebalances++
	if len(g.history) >= coordinator.HistoryLength {
		copy(g.history, g.history[1:])
		g.history = g.history[:coordinator.HistoryLength-1]
	}
	g.history = append(g.history, record{
		began:      instantOf(g.rebalanceStart),
		duration:   int32(min(now.Sub(g.rebalanceStart).Milliseconds(), math.MaxInt32)),
		generation: g.generation,
		members:    int32(len(g.members)),
		reason:     g.reason,
		protocol:   g.protocol,
	})
}

// trimHistory truncates the history to the length that an empty group keeps.
func (g *Group) trimHistory() {
	if len(g.history) > emptyHistory {
		g.history = append([]record(nil), g.history[len(g.history)-emptyHistory:]...)
	}
}

// History returns the last rebalances, oldest first.
func (g *Group) History() []coordinator.Rebalance {
	out := make([]coordinator.Rebalance, len(g.history))
	for i, r := range g.history {
		began := r.began.time()
		out[i] = coordinator.Rebalance{
			Began: began, Completed: began.Add(time.Duration(r.duration) * time.Millisecond),
			Generation: r.generation, Members: int(r.members), Protocol: r.protocol, Reason: reasons[r.reason],
		}
	}
	return out
}

// Mark is a summary of a group: its contribution to the coordinator's totals, and the fields that
// ListGroups reports.
type Mark struct {
	Usage        Usage // the group's members and estimated memory
	State        coordinator.State
	ProtocolType string
	Type         string // the group type, such as "consumer"; "" means classic
	Rebalances   uint32 // the number of completed rebalances, which never decreases
}

// Mark returns the group's current summary. The coordinator updates its totals by comparing the
// values from before and after a request.
func (g *Group) Mark() Mark {
	return Mark{Usage: g.Usage(), State: g.state(), ProtocolType: g.protocolType, Rebalances: g.rebalances}
}
