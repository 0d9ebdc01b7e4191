// Package sticky assigns the tasks of a streams group. In order of priority:
//
//  1. The numbers of active tasks of any two members differ by at most one.
//  2. An active task stays with its member, or else goes to one that has its state.
//  3. No process gets two copies (active or standby) of a task, so there may be fewer
//     standby tasks than configured.
//  4. The copies of a task go to processes whose client tags, such as a zone, differ.
//  5. A standby task goes to a member that has its state, unless that member already has
//     its share of tasks. Otherwise it goes to the process with the fewest tasks per member.
package sticky

import (
	"cmp"
	"slices"
)

// Task is one partition of a subtopology, which is identified by its index.
type Task struct {
	Subtopology int
	Partition   int32
}

// Compare orders tasks by subtopology, then by partition.
func Compare(a, b Task) int {
	return cmp.Or(cmp.Compare(a.Subtopology, b.Subtopology), cmp.Compare(a.Partition, b.Partition))
}

// Subtopology is a set of tasks. Only stateful tasks get standby tasks.
type Subtopology struct {
	Tasks    int32
	Stateful bool
}

// Assignment lists one member's tasks, sorted by [Compare].
type Assignment struct{ Active, Standby []Task }

// Member is a stream thread.
type Member struct {
	Process string
	// Tags holds the member's value for each client tag over which copies are spread, or "" if unset.
	Tags     []string
	Previous Assignment
	// Stored lists further tasks whose state the member has on disk.
	Stored []Task
}

// process is one instance of the application.
type process struct {
	members []*member
	tags    []string
	tasks   int // the number of active and standby tasks of all its members
}

type member struct {
	Assignment
	process *process
}

func (m *member) tasks() int { return len(m.Active) + len(m.Standby) }

// placement tracks where one task runs. Its active task and each standby task is a "copy".
type placement struct {
	Task
	stateful bool
	previous *member    // the member that had the active task before
	warm     []*member  // the members that had a standby task, or have the state on disk
	copies   []*process // the processes that have been given a copy, the active one first
}

type assignor struct {
	members   []*member
	processes []*process
	tasks     []*placement // sorted by Compare
}

// Assign returns the assignment of each member. The same input gives the same output.
func Assign(members []Member, subtopologies []Subtopology, standbys int) []Assignment {
	if len(members) == 0 {
		return nil
	}
	a := newAssignor(members, subtopologies)
	a.assignActive()
	a.assignStandby(min(standbys, len(a.processes)-1))
	result := make([]Assignment, len(members))
	for i, m := range a.members {
		slices.SortFunc(m.Active, Compare)
		slices.SortFunc(m.Standby, Compare)
		result[i] = m.Assignment
	}
	return result
}

func newAssignor(members []Member, subtopologies []Subtopology) *assignor {
	a := &assignor{}
	byTask := map[Task]*placement{}
	for i, s := range subtopologies {
		for partition := range s.Tasks {
			t := &placement{Task: Task{i, partition}, stateful: s.Stateful}
			a.tasks, byTask[t.Task] = append(a.tasks, t), t
		}
	}
	byID := map[string]*process{}
	for _, in := range members {
		p := byID[in.Process]
		if p == nil {
			p = &process{tags: in.Tags}
			a.processes, byID[in.Process] = append(a.processes, p), p
		}
		m := &member{process: p}
		a.members, p.members = append(a.members, m), append(p.members, m)
		for _, task := range in.Previous.Active {
			if t := byTask[task]; t != nil {
				t.previous = m
			}
		}
		for _, task := range slices.Concat(in.Previous.Standby, in.Stored) {
			if t := byTask[task]; t != nil {
				t.warm = append(t.warm, m)
			}
		}
	}
	return a
}

// assignActive gives each task to its previous member if possible, otherwise to a member that has
// its state, and otherwise to the least loaded member. The tasks are divided evenly, and the
// remainder goes to some members as one extra task each.
func (a *assignor) assignActive() {
	fairShare, extra := len(a.tasks)/len(a.members), len(a.tasks)%len(a.members)
	hasCapacity := func(m *member) bool { return len(m.Active) < fairShare || len(m.Active) == fairShare && extra > 0 }
	give := func(t *placement, m *member) {
		if m == nil || !hasCapacity(m) {
			return
		}
		if len(m.Active) == fairShare {
			extra--
		}
		m.Active = append(m.Active, t.Task)
		t.place(m)
	}
	// Visit the tasks by partition number, so that a member that must give up tasks keeps some of
	// each subtopology.
	byPartition := slices.Clone(a.tasks)
	slices.SortStableFunc(byPartition, func(a, b *placement) int { return cmp.Compare(a.Partition, b.Partition) })
	for _, t := range byPartition {
		give(t, t.previous)
	}
	for _, t := range a.tasks {
		if t.copies == nil {
			give(t, leastLoaded(t.warm, hasCapacity))
		}
	}
	for _, t := range a.tasks {
		if t.copies == nil {
			give(t, leastLoaded(a.members, hasCapacity))
		}
	}
}

// assignStandby gives each stateful task the given number of standby tasks. It first uses members
// that have the task's state, up to an even share of all tasks, and then any member.
func (a *assignor) assignStandby(standbys int) {
	stateful := slices.DeleteFunc(slices.Clone(a.tasks), func(t *placement) bool { return !t.stateful })
	fairShare := (len(a.tasks) + standbys*len(stateful) + len(a.members) - 1) / len(a.members)
	// fill gives a task standbys until it has enough or no candidate is suitable. A candidate must
	// have fewer than limit tasks.
	fill := func(t *placement, candidates []*member, limit int) {
		for len(t.copies) <= standbys {
			least := a.leastOverlap(t)
			m := leastLoaded(candidates, func(m *member) bool {
				return m.tasks() < limit && !slices.Contains(t.copies, m.process) && t.overlap(m.process) == least
			})
			if m == nil {
				return
			}
			m.Standby = append(m.Standby, t.Task)
			t.place(m)
		}
	}
	for _, t := range stateful {
		if t.previous != nil {
			fill(t, []*member{t.previous}, fairShare)
		}
		fill(t, t.warm, fairShare)
	}
	for _, t := range stateful {
		fill(t, a.members, len(a.tasks)) // no effective limit
	}
}

func (t *placement) place(m *member) {
	t.copies = append(t.copies, m.process)
	m.process.tasks++
}

// overlap counts the tag values that a process shares with the copies of a task.
func (t *placement) overlap(p *process) (n int) {
	for _, other := range t.copies {
		for i, value := range p.tags {
			if value == other.tags[i] {
				n++
			}
		}
	}
	return n
}

// leastOverlap returns the lowest overlap with t among the processes that have no copy of t.
func (a *assignor) leastOverlap(t *placement) int {
	least := -1
	for _, p := range a.processes {
		if n := t.overlap(p); (least < 0 || n < least) && !slices.Contains(t.copies, p) {
			if least = n; n == 0 {
				break
			}
		}
	}
	return least
}

// leastLoaded returns the suitable member with the lowest load, as lessLoaded compares it, or nil
// if no member is suitable.
func leastLoaded(members []*member, suitable func(*member) bool) (best *member) {
	for _, m := range members {
		if (best == nil || lessLoaded(m, best)) && suitable(m) {
			best = m
		}
	}
	return best
}

// lessLoaded reports whether a's process has fewer tasks per member than b's or, if they are equal,
// whether a has fewer tasks than b.
func lessLoaded(a, b *member) bool {
	p, q := a.process, b.process
	return cmp.Or(cmp.Compare(p.tasks*len(q.members), q.tasks*len(p.members)), cmp.Compare(a.tasks(), b.tasks())) < 0
}
