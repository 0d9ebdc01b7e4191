package group

import (
	"math"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// This file moves a classic group through a rebalance. In the phase "preparing", the members send
// JoinGroup. In "completing", they send SyncGroup and wait for the leader's assignments. The group
// is then "stable". A member has "joined" or "synced" once it has sent the respective request.

// startRebalance starts a rebalance with its join phase, in which all members must rejoin.
// sender is the member whose JoinGroup caused it, or nil. It already counts as joined. The deadline
// is the longest rebalance timeout of the current members, and does not change if members come or go.
//
// If the leader has not synced yet, the interrupted generation never gets assignments, and the
// members that wait for one are told to rejoin. If the group was stable, it keeps reporting
// the old assignments until the next join phase completes.
func (g *Group) startRebalance(now time.Time, sender *member, why reason) {
	interrupted := g.phase == completing
	g.phase, g.rebalanceStart, g.reason = preparing, now, why
	g.joinDeadline, g.syncDeadline = now.Add(g.longestRebalanceTimeout()), time.Time{}
	for _, m := range g.members {
		g.setJoined(m, m == sender)
		if !interrupted {
			continue
		}
		g.setAssignment(m, nil)
		if m.parked() { // its SyncGroup is waiting
			g.restartSession(m, now)
			g.releaseSyncs(m, coordinator.SyncResult{Code: coordinator.RebalanceInProgress})
		}
	}
}

// advancePhase makes the next phase transition, if one is due. It is called whenever time has
// passed or a member has joined or left. The phases are Kafka's PreparingRebalance (the join
// phase), CompletingRebalance and Stable.
//
//	phase and condition                           action
//	preparing, all have joined, no pending IDs    end the join phase
//	preparing, first generation, delay over       extend the delay, or end the join phase
//	preparing, join deadline passed               end the join phase without the missing members
//	completing or stable, sync deadline passed    rebalance without the missing members
//
// A pending ID is a member ID that was given to a client which has not joined with it yet.
//
// In a group's first generation, the initial delay runs to its end even if all members have
// joined, because it waits for members that are not known yet.
func (g *Group) advancePhase(now time.Time) {
	switch {
	case len(g.members) == 0: // nothing to do
	case g.phase != preparing:
		if passed(g.syncDeadline, now) {
			g.removeUnsynced(now)
		}
	case !g.firstRebalance && g.joinedCount == len(g.members) && len(g.pendingIDs) == 0:
		g.completeJoin(now)
	case !passed(g.joinDeadline, now): // keep waiting
	case g.firstRebalance:
		g.endOrExtendDelay(now)
	default:
		g.endJoinPhase(now)
	}
}

// endOrExtendDelay ends the initial delay (KIP-134), or extends it if a member joined meanwhile.
// The total delay is at most the members' longest rebalance timeout. An extension counts from the
// previous deadline, even if this function is called later than that.
func (g *Group) endOrExtendDelay(now time.Time) {
	remaining := g.rebalanceStart.Add(g.longestRebalanceTimeout()).Sub(g.joinDeadline)
	if !g.joinedDuringDelay || remaining <= 0 {
		g.completeJoin(now)
		return
	}
	g.joinedDuringDelay = false
	g.joinDeadline = g.joinDeadline.Add(min(g.cfg.InitialRebalanceDelay, remaining))
	g.advancePhase(now)
}

// endJoinPhase ends a join phase whose deadline has passed. Dynamic members that did not
// rejoin are removed. Static ones stay until their session or the sync deadline expires.
func (g *Group) endJoinPhase(now time.Time) {
	g.removeWhere(func(m *member) bool { return !m.joined && m.instance == nil })
	switch {
	case len(g.members) == 0:
	case g.joinedCount == 0: // only static members that did not rejoin are left, so there can be no leader
		g.rebalanceStart, g.joinDeadline = now, now.Add(g.longestRebalanceTimeout())
	default:
		g.completeJoin(now)
	}
}

// removeUnsynced removes the members that have not sent SyncGroup by the deadline, even static ones
// and those that still heartbeat, because their partitions are assigned but not consumed. If
// the leader is removed, the followers that wait for its assignments get REBALANCE_IN_PROGRESS.
func (g *Group) removeUnsynced(now time.Time) {
	g.syncDeadline = time.Time{}
	removed := g.removeWhere(func(m *member) bool { return !m.synced })
	if removed > 0 && len(g.members) > 0 {
		g.startRebalance(now, nil, syncMissed)
	}
}

// completeJoin ends the join phase with a new generation, and responds to all members that joined.
// Only the leader gets the member list, which it needs to compute the assignment. Every
// session restarts, including that of a static member that did not rejoin, which stays until
// that session or the sync deadline expires.
func (g *Group) completeJoin(now time.Time) {
	g.electLeader()
	g.generation = nextGeneration(g.generation)
	g.selectProtocol(g.electProtocol())
	g.recordRebalance(now)
	g.markUnsaved(Generation) // a persistent group must be saved before the responses are sent
	g.phase, g.firstRebalance, g.joinedDuringDelay = completing, false, false
	g.rebalanceStart, g.joinDeadline = time.Time{}, time.Time{}
	g.syncDeadline = now.Add(g.longestRebalanceTimeout())
	for _, m := range g.members {
		g.setAssignment(m, nil)
		m.synced = false
		if m.joined {
			m.firstJoinDeadline = time.Time{} // it is no longer a new member
		}
		g.restartSession(m, now)
		if len(m.joins) > 0 { // it has JoinGroup requests that wait for a response
			g.releaseJoins(m, g.joinResult(m))
		}
	}
}

// electLeader keeps the leader if it has rejoined, and otherwise picks the joined member with
// the smallest ID (Kafka picks any). Leadership is kept stable so that consecutive assignments
// are computed by the same client, whose assignor may remember the previous one.
func (g *Group) electLeader() {
	if g.leader.joined {
		return
	}
	for _, m := range g.members {
		if m.joined {
			g.leader = m
			return
		}
	}
}

// nextGeneration returns the next generation. It wraps around to 1, because 0 means that no
// join has completed.
func nextGeneration(generation int32) int32 { return generation%math.MaxInt32 + 1 }
