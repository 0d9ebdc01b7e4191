package sticky

import (
	"math"
	"slices"
)

// standbyPlacer places the standby tasks, once the active tasks have their members.
//
// A standby is useful only if its member can take the task over when the active task's process is lost. But active
// tasks are always divided evenly, so each member can then take over only a few. The placer therefore limits a member's
// burden: the number of active tasks that it would have if that process were lost, and the standbys of each task took
// over in equal parts. A burden is multiplied by the number of standbys, to be a whole number.
//
// With 2 standbys per task, a member that has 3 active tasks, and standbys for 4 tasks of the lost process, would have
// 3 + 4/2 = 5 active tasks. Its burden is 10.
type standbyPlacer struct {
	*assignor
	standbys int          // how many each stateful task needs
	waiting  []*placement // the tasks that have fewer
}

// rules limits which members may get a standby task.
type rules struct {
	maxTasks int  // the most tasks that a member may have
	usable   bool // the member and its process must have the capacity to take the task over
}

// relaxed returns the rules to try next. It first drops the rule usable, and then raises maxTasks. Tags can force the
// members of a small zone far above a fair share of tasks. maxTasks rises in small steps, so that those members keep
// their standbys and still fill up evenly.
func (r rules) relaxed() rules {
	if r.usable {
		return rules{maxTasks: r.maxTasks}
	}
	return rules{maxTasks: r.maxTasks + 1 + r.maxTasks/16}
}

// assignStandby gives each stateful task the given number of standby tasks. It makes several passes,
// and gives up a rule only for the tasks that an earlier pass could not place. There must be more
// processes than standbys.
func (a *assignor) assignStandby(standbys int) {
	if standbys <= 0 {
		return
	}
	stateful := slices.DeleteFunc(slices.Clone(a.tasks), func(t *placement) bool { return !t.stateful })
	fairShare := (len(a.tasks) + standbys*len(stateful) + len(a.members) - 1) / len(a.members)
	s := standbyPlacer{assignor: a, standbys: standbys, waiting: stateful}
	s.keepRunning(fairShare)
	for r := (rules{maxTasks: fairShare, usable: true}); len(s.waiting) > 0; r = r.relaxed() {
		s.placeNearState(r)
		s.placeAnywhere(r)
	}
}

// pass calls try for each standby that is missing. The tasks take turns, so that the last ones still
// have a choice of members.
func (s *standbyPlacer) pass(try func(*placement)) {
	for range s.standbys {
		for _, t := range s.waiting {
			try(t)
		}
		s.waiting = slices.DeleteFunc(s.waiting, func(t *placement) bool { return len(t.copies) > s.standbys })
	}
}

// keepRunning leaves standbys where they run, unless a member has more standbys for the tasks of one process than it
// could take over. Unlike add, it assumes that every member can take over at least one task. Which members really can
// changes whenever a member joins or leaves, and moving a standby means rebuilding its state.
func (s *standbyPlacer) keepRunning(maxTasks int) {
	s.pass(func(t *placement) {
		if len(t.standbys) == 0 {
			return
		}
		active, least := t.copies[0], s.leastOverlap(t)
		capacity := s.capacity(1, active)
		m := leastLoaded(t.standbys, func(m *member) bool {
			limit := max(s.standbys, capacity-s.standbys*len(m.Active))
			return m.tasks() < maxTasks && t.allows(m.process, least) && active.standbysOnMember[m] < limit
		})
		if m != nil {
			t.placeStandby(m)
		}
	})
}

// placeNearState gives standbys to members that have their state.
func (s *standbyPlacer) placeNearState(r rules) {
	for _, candidates := range byReadiness {
		s.pass(func(t *placement) { s.add(t, candidates(t), r) })
	}
}

// placeAnywhere gives standbys to any members. A search of all members is slow in a large group, so
// it leaves out those that are full or in the wrong zone. A search that has failed is not repeated for
// another task whose copies are in the same processes.
func (s *standbyPlacer) placeAnywhere(r rules) {
	full := func(m *member) bool { return m.tasks() >= r.maxTasks }
	byZone := make([][]*member, len(s.zones))
	for _, m := range s.members {
		if i := m.process.zone.index; !full(m) {
			byZone[i] = append(byZone[i], m)
		}
	}
	failed := map[*process][][]*process{} // by the active task's process
	var candidates []*member
	s.pass(func(t *placement) {
		active, least := t.copies[0], s.leastOverlap(t)
		candidates = candidates[:0]
		for i, members := range byZone {
			if len(members) > 0 && t.overlap(s.zones[i]) == least {
				candidates = append(candidates, members...)
			}
		}
		sameCopies := func(copies []*process) bool { return slices.Equal(copies, t.copies) }
		if len(candidates) == 0 || slices.ContainsFunc(failed[active], sameCopies) {
			return
		}
		switch m := s.add(t, candidates, r); {
		case m == nil:
			failed[active] = append(failed[active], t.copies)
		case full(m):
			i := m.process.zone.index
			byZone[i] = slices.DeleteFunc(byZone[i], full)
		}
	})
}

// add gives a standby of t to one of the candidates, and returns that member, or nil if the tags and the rules allow
// none. It chooses the candidate with the lowest burden for the loss of t's process, and among those the least loaded.
func (s *standbyPlacer) add(t *placement, candidates []*member, r rules) *member {
	if len(candidates) == 0 {
		return nil
	}
	active, least := t.copies[0], s.leastOverlap(t)
	var best *member
	lowest := math.MaxInt
	if r.usable {
		lowest = s.capacity(1, active) - 1
	}
	beats := func(m *member, burden int) bool {
		return burden < lowest || burden == lowest && (best == nil || lessLoaded(m, best))
	}
	for _, m := range candidates {
		burden := s.standbys * len(m.Active)
		if m.tasks() >= r.maxTasks || !beats(m, burden) || !t.allows(m.process, least) {
			continue
		}
		burden += active.standbysOnMember[m] // only now, because most members lose without this lookup
		if beats(m, burden) && (!r.usable || s.canTakeOver(m.process, active)) {
			best, lowest = m, burden
		}
	}
	if best != nil {
		t.placeStandby(best)
	}
	return best
}

func (t *placement) placeStandby(m *member) {
	m.Standby = append(m.Standby, t.Task)
	t.place(m)
	t.copies[0].standbysOnMember[m]++
	t.copies[0].standbysOnProcess[m.process]++
}

// capacity returns the highest burden that a number of members should have together. It is their
// share of the active tasks once a process is lost.
func (s *standbyPlacer) capacity(members int, lost *process) int {
	survivors := len(s.members) - len(lost.members)
	return s.standbys * ((members*len(s.tasks) + survivors - 1) / survivors)
}

// canTakeOver reports whether p has the capacity for one more task of a process that is lost.
func (s *standbyPlacer) canTakeOver(p, lost *process) bool {
	return s.standbys*p.active+lost.standbysOnProcess[p] < s.capacity(len(p.members), lost)
}

// allows reports whether p may get the next copy of t, given the result of leastOverlap.
func (t *placement) allows(p *process, least int) bool {
	return !slices.Contains(t.copies, p) && t.overlap(p.zone) == least
}

// overlap counts the tag values that a zone shares with the copies of a task.
func (t *placement) overlap(z *zone) (n int) {
	for _, other := range t.copies {
		for i, value := range z.tags {
			if value == other.zone.tags[i] {
				n++
			}
		}
	}
	return n
}

// leastOverlap returns the lowest overlap with t among the processes that have no copy of t.
func (a *assignor) leastOverlap(t *placement) int {
	lacksCopy := func(p *process) bool { return !slices.Contains(t.copies, p) }
	least := math.MaxInt
	for _, z := range a.zones {
		if n := t.overlap(z); n < least && slices.ContainsFunc(z.processes, lacksCopy) {
			least = n
		}
		if least == 0 {
			break
		}
	}
	return least
}
