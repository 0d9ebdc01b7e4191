package streams

import (
	"slices"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/machine"
	"github.com/iggykafka/gateway/coordinator/internal/streams/sticky"
)

type task = sticky.Task

type role uint8

const (
	none role = iota
	active
	standby
)

// holding is a member's relation to a task. The zero value means that there is none.
type holding struct {
	assigned role  // what the member was told to run
	revoking role  // what the member may still run, until it confirms otherwise
	epoch    int32 // at which the member got the active task
}

func (h holding) has(r role) bool { return h.assigned == r || h.revoking == r }

// hold sets a member's holding of a task.
func (g *Group) hold(m *member, t task, h holding) {
	if !h.has(active) {
		h.epoch = 0
	}
	_, had := m.held[t]
	if h != (holding{}) {
		if m.held[t] = h; !had {
			g.holders[t] = append(g.holders[t], m)
		}
		return
	}
	delete(m.held, t)
	if g.holders[t] = slices.DeleteFunc(g.holders[t], func(other *member) bool { return other == m }); len(g.holders[t]) == 0 {
		delete(g.holders, t)
	}
}

// blocked reports whether another member keeps m from running a task in a role.
func (g *Group) blocked(m *member, t task, r role) bool {
	return slices.ContainsFunc(g.holders[t], func(other *member) bool {
		return other != m && (other.process == m.process || r == active && other.held[t].has(active))
	})
}

// dropShared takes from a member that has joined from another process the tasks that
// the process already has.
func (g *Group) dropShared(m *member) {
	for t := range m.held {
		if g.blocked(m, t, standby) {
			g.hold(m, t, holding{})
		}
	}
}

// restart prepares a static member for a new process, which runs nothing yet. The member
// keeps its assignment.
func (g *Group) restart(m *member, epoch int32) {
	for t, h := range m.held {
		g.hold(m, t, holding{assigned: h.assigned, epoch: g.FirstEpoch})
	}
	m.Responded()
	g.Move(&m.Member, epoch, machine.Settled)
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

// claim is a task that a member says it runs.
type claim struct {
	task
	role role
}

// claims is nil if the member did not say what it runs.
type claims map[claim]bool

// claimsOf looks up the tasks of a request. A warm-up task counts as a standby task, and
// an unknown subtopology has the index −1.
func (g *Group) claimsOf(owned *coordinator.TaskAssignment) claims {
	if owned == nil {
		return nil
	}
	c := claims{}
	add := func(r role, lists []coordinator.Tasks) {
		for _, list := range lists {
			i, ok := g.plan.topology.Index(list.Subtopology)
			if !ok {
				i = -1
			}
			for _, partition := range list.Partitions {
				c[claim{task{Subtopology: i, Partition: partition}, r}] = true
			}
		}
	}
	add(active, owned.Active)
	add(standby, owned.Standby)
	add(standby, owned.Warmup)
	return c
}

func (c claims) mayInclude(t task, r role) bool { return c == nil || c[claim{t, r}] }

// within reports whether the member is known to run only what it may. A standby task
// that has become active since the member's last response counts as such.
func (c claims) within(m *member) bool {
	for claimed := range c {
		if h := m.held[claimed.task]; !h.has(claimed.role) && !h.has(active) {
			return false
		}
	}
	return c != nil
}

// differ reports whether the member is known to run something else than its assignment.
func (c claims) differ(m *member) bool {
	if c == nil {
		return false
	}
	n := 0
	for t, h := range m.held {
		if h.assigned != none {
			if n++; !c[claim{t, h.assigned}] {
				return true
			}
		}
	}
	return n != len(c)
}

// holdings implements [machine.Holdings] for one heartbeat.
type holdings struct {
	g     *Group
	m     *member
	owned claims
}

func (s holdings) Confirm() bool {
	for t, h := range s.m.held {
		if h.revoking != none && s.owned.mayInclude(t, h.revoking) {
			return false
		}
	}
	s.releaseRevoked()
	return true
}

func (s holdings) releaseRevoked() {
	for t, h := range s.m.held {
		h.revoking = none
		s.g.hold(s.m, t, h)
	}
}

func (s holdings) Revoke() (changed, pending bool) {
	for t, h := range s.m.held {
		// A standby task that is to become active runs on until it can be promoted.
		if target := s.m.targetRole(t); target != h.assigned && target != active {
			changed, pending = true, pending || s.owned.mayInclude(t, h.assigned)
			s.g.hold(s.m, t, holding{assigned: target, revoking: h.assigned, epoch: h.epoch})
		}
	}
	if changed && !pending {
		s.releaseRevoked()
	}
	return changed, pending
}

func (s holdings) Acquire(epoch int32) (changed, waits bool) {
	acquire := func(r role, tasks []task) {
		for _, t := range tasks {
			switch {
			case s.m.held[t].assigned == r:
			case s.g.blocked(s.m, t, r):
				waits = true
			default:
				changed = true
				s.g.hold(s.m, t, holding{assigned: r, epoch: epoch})
			}
		}
	}
	acquire(active, s.m.target.Active)
	acquire(standby, s.m.target.Standby)
	return changed, waits
}
