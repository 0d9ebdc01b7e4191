package streams

import (
	"slices"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams/sticky"
)

// This file records which member runs which task, and moves a member towards its target assignment.
// It maintains two rules: a task is active on at most one member, and at most one member of a
// process (an application instance) has it in any role.
//
// A member "holds" a task from when it is assigned until the member confirms that it has given the
// task up. m.held lists the tasks of a member, and g.holders the members that hold a task. "Owned"
// tasks are those that a member reports as running in its heartbeat.

type task = sticky.Task

// role is the way in which a member runs a task.
type role uint8

const (
	none role = iota
	active
	standby
)

// holding records how a member has one task. The zero value means that it does not have the task.
type holding struct {
	assigned role  // the role in which the member was told to run the task
	revoking role  // the role that it was told to give up, until it confirms that
	epoch    int32 // the member epoch at which it got the task as an active task
}

func (h holding) has(r role) bool { return h.assigned == r || h.revoking == r }

// setHolding records h as the holding of task t by m, in both m.held and g.holders. A zero h
// removes the task from the member.
func (g *Group) setHolding(m *member, t task, h holding) {
	if !h.has(active) {
		h.epoch = 0
	}
	_, had := m.held[t]
	if h != (holding{}) {
		m.held[t] = h
		if !had {
			g.holders[t] = append(g.holders[t], m)
		}
		return
	}
	delete(m.held, t)
	if g.holders[t] = slices.DeleteFunc(g.holders[t], func(other *member) bool { return other == m }); len(g.holders[t]) == 0 {
		delete(g.holders, t)
	}
}

// blocked reports whether m must wait before it runs t in role r, because another member of the
// same process has the task, or because r is active and the task is active on another member.
func (g *Group) blocked(m *member, t task, r role) bool {
	return slices.ContainsFunc(g.holders[t], func(other *member) bool {
		return other != m && (other.process == m.process || r == active && other.held[t].has(active))
	})
}

// dropDuplicateTasks is called when a member has rejoined from a different process. It removes the
// member's tasks that another member of that process already has.
func (g *Group) dropDuplicateTasks(m *member) {
	for t := range m.held {
		if g.blocked(m, t, standby) { // for the standby role, only a member of the same process blocks
			g.setHolding(m, t, holding{})
		}
	}
}

// resetStaticMember resets a static member whose client process has stopped or been replaced. The
// old process can no longer confirm a revocation, so the tasks being revoked are freed. The member
// keeps the rest of its assignment, and gets the given epoch.
func (g *Group) resetStaticMember(m *member, epoch int32) {
	for t, h := range m.held {
		// Keep only the assigned role. An offset commit is rejected if its epoch is older than the
		// task's epoch. Set that to the group's first epoch, so that no commit is too old.
		g.setHolding(m, t, holding{assigned: h.assigned, epoch: g.FirstEpoch})
	}
	m.StopRebalanceTimeout()
	// Settled means that the member has no tasks to revoke or to wait for.
	g.SetProgress(&m.Member, epoch, machine.Settled)
}

func (m *member) targetRole(t task) role {
	if _, ok := slices.BinarySearchFunc(m.target.Active, t, sticky.Compare); ok {
		return active
	}
	if _, ok := slices.BinarySearchFunc(m.target.Standby, t, sticky.Compare); ok {
		return standby
	}
	return none
}

// assignment returns the tasks that the member may run.
func (m *member) assignment() (a sticky.Assignment) {
	for t, h := range m.held {
		switch h.assigned {
		case active:
			a.Active = append(a.Active, t)
		case standby:
			a.Standby = append(a.Standby, t)
		}
	}
	slices.SortFunc(a.Active, sticky.Compare)
	slices.SortFunc(a.Standby, sticky.Compare)
	return a
}

// ownedTask is a task that a member says it runs.
type ownedTask struct {
	task
	role role
}

// ownedTaskSet is the set of tasks that a heartbeat reports as running. It is nil if the heartbeat did
// not include them.
type ownedTaskSet map[ownedTask]bool

// ownedTasksOf converts the tasks of a request to a set. A warm-up task counts as a standby task,
// and an unknown subtopology has the index −1.
func (g *Group) ownedTasksOf(owned *coordinator.TaskAssignment) ownedTaskSet {
	if owned == nil {
		return nil
	}
	set := ownedTaskSet{}
	add := func(r role, lists []coordinator.Tasks) {
		for _, list := range lists {
			i, ok := g.plan.topology.Index(list.Subtopology)
			if !ok {
				i = -1
			}
			for _, partition := range list.Partitions {
				set[ownedTask{task{Subtopology: i, Partition: partition}, r}] = true
			}
		}
	}
	add(active, owned.Active)
	add(standby, owned.Standby)
	add(standby, owned.Warmup)
	return set
}

// mayInclude reports whether the member may still run t in role r. It returns true if the
// heartbeat did not include the member's tasks.
func (set ownedTaskSet) mayInclude(t task, r role) bool { return set == nil || set[ownedTask{t, r}] }

// allHeldBy reports whether m reported its tasks, and holds each of them in the reported role. A task
// that is reported as standby but has since been made active is also accepted.
func (set ownedTaskSet) allHeldBy(m *member) bool {
	for claimed := range set {
		if h := m.held[claimed.task]; !h.has(claimed.role) && !h.has(active) {
			return false
		}
	}
	return set != nil
}

// differFromAssignment reports whether m reported its tasks, and they differ from its assignment.
func (set ownedTaskSet) differFromAssignment(m *member) bool {
	if set == nil {
		return false
	}
	n := 0
	for t, h := range m.held {
		if h.assigned != none {
			n++
			if !set[ownedTask{t, h.assigned}] {
				return true
			}
		}
	}
	return n != len(set)
}

// holdings implements [machine.Holdings] for one heartbeat of m, which reported the tasks in owned.
// Package machine calls Confirm, Revoke and Acquire to move the member towards its target.
type holdings struct {
	g     *Group
	m     *member
	owned ownedTaskSet
}

// Confirm frees the tasks that the member was told to revoke, and returns true, once the member no
// longer reports any of them.
func (s holdings) Confirm() bool {
	for t, h := range s.m.held {
		if h.revoking != none && s.owned.mayInclude(t, h.revoking) {
			return false
		}
	}
	s.releaseRevoked()
	return true
}

// releaseRevoked completes the member's revocations, so that other members can take those tasks.
func (s holdings) releaseRevoked() {
	for t, h := range s.m.held {
		h.revoking = none
		s.g.setHolding(s.m, t, h)
	}
}

// Revoke takes away each task that the member's target does not have in the assigned role. pending
// reports that the member may still be running such a task, and must confirm the revocation.
func (s holdings) Revoke() (changed, pending bool) {
	for t, h := range s.m.held {
		// A standby task that is to become active keeps running until it can be promoted.
		if target := s.m.targetRole(t); target != h.assigned && target != active {
			changed, pending = true, pending || s.owned.mayInclude(t, h.assigned)
			s.g.setHolding(s.m, t, holding{assigned: target, revoking: h.assigned, epoch: h.epoch})
		}
	}
	if changed && !pending {
		s.releaseRevoked()
	}
	return changed, pending
}

// Acquire gives the member every task of its target that no other member blocks. waits reports that
// some are blocked.
func (s holdings) Acquire(epoch int32) (changed, waits bool) {
	acquire := func(r role, tasks []task) {
		for _, t := range tasks {
			switch {
			case s.m.held[t].assigned == r:
			case s.g.blocked(s.m, t, r):
				waits = true
			default:
				changed = true
				s.g.setHolding(s.m, t, holding{assigned: r, epoch: epoch})
			}
		}
	}
	acquire(active, s.m.target.Active)
	acquire(standby, s.m.target.Standby)
	return changed, waits
}
