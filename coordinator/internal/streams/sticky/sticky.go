// Package sticky assigns the tasks of a streams group. In order of priority:
//
//  1. The numbers of active tasks of any two members differ by at most one.
//  2. An active task stays with its member, or else goes to one that has its state: first to
//     the member that runs its standby, then to that member's process, and then to an old copy.
//  3. No process gets two copies (active or standby) of a task, so there may be fewer
//     standby tasks than configured.
//  4. The copies of a task go to processes whose client tags, such as a zone, differ.
//  5. A standby task goes to a member that does not have its share of tasks yet.
//  6. The standbys of one process's tasks are spread over the other members and processes. If that
//     process is lost, the first rule lets each member take over only a few of its tasks.
//  7. A standby task goes to a member that has its state, or else to the process with the fewest
//     tasks per member.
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
	zone    *zone
	tasks   int // the number of active and standby tasks of all its members
	active  int // the number of active tasks alone

	// These count the standbys of this process's active tasks, by where they run.
	standbysOnMember  map[*member]int
	standbysOnProcess map[*process]int
}

// zone holds the processes whose client tags are all equal.
type zone struct {
	index     int // the position in assignor.zones
	tags      []string
	processes []*process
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
	standbys []*member  // the members that had a standby task
	stored   []*member  // the members that have the state on disk
	copies   []*process // the processes that have been given a copy, the active one first
}

// byReadiness lists the ways to find members that have a task's state, beginning with the members that could run the
// task soonest.
var byReadiness = []func(*placement) []*member{
	func(t *placement) []*member { return t.standbys },
	(*placement).previousMember,
	(*placement).siblings,
	func(t *placement) []*member { return t.stored },
}

func (t *placement) previousMember() []*member {
	if t.previous == nil {
		return nil
	}
	return []*member{t.previous}
}

// siblings returns the members whose process has kept the task's state up to date. They must reopen
// the state, but have little to restore.
func (t *placement) siblings() (members []*member) {
	for _, m := range t.standbys {
		members = append(members, m.process.members...)
	}
	for _, m := range t.stored {
		if t.previous != nil && m.process == t.previous.process {
			members = append(members, m)
		}
	}
	return members
}

type assignor struct {
	subtopologies int
	members       []*member
	processes     []*process
	zones         []*zone
	tasks         []*placement // sorted by Compare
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
	a := &assignor{subtopologies: len(subtopologies)}
	bySubtopology := make([][]placement, len(subtopologies))
	for i, s := range subtopologies {
		bySubtopology[i] = make([]placement, s.Tasks)
		for partition := range s.Tasks {
			t := &bySubtopology[i][partition]
			t.Task, t.stateful = Task{i, partition}, s.Stateful
			a.tasks = append(a.tasks, t)
		}
	}
	// find returns nil for a task that the topology does not have.
	find := func(t Task) *placement {
		if t.Subtopology < 0 || t.Subtopology >= len(subtopologies) || t.Partition < 0 || t.Partition >= subtopologies[t.Subtopology].Tasks {
			return nil
		}
		return &bySubtopology[t.Subtopology][t.Partition]
	}
	byID := map[string]*process{}
	for _, in := range members {
		p := byID[in.Process]
		if p == nil {
			p = &process{zone: a.zoneOf(in.Tags), standbysOnMember: map[*member]int{}, standbysOnProcess: map[*process]int{}}
			a.processes, byID[in.Process] = append(a.processes, p), p
			p.zone.processes = append(p.zone.processes, p)
		}
		m := &member{process: p}
		a.members, p.members = append(a.members, m), append(p.members, m)
		for _, task := range in.Previous.Active {
			if t := find(task); t != nil {
				t.previous = m
			}
		}
		for _, task := range in.Previous.Standby {
			if t := find(task); t != nil {
				t.standbys = append(t.standbys, m)
			}
		}
		for _, task := range in.Stored {
			if t := find(task); t != nil {
				t.stored = append(t.stored, m)
			}
		}
	}
	return a
}

// zoneOf returns the zone with the given tags, and adds it if it is new.
func (a *assignor) zoneOf(tags []string) *zone {
	for _, z := range a.zones {
		if slices.Equal(z.tags, tags) {
			return z
		}
	}
	z := &zone{index: len(a.zones), tags: tags}
	a.zones = append(a.zones, z)
	return z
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
		m.process.active++
		t.place(m)
	}
	// Visit the tasks by partition number, so that a member that must give up tasks keeps some of
	// each subtopology. The subtopologies take turns to be last, so that members give up different ones.
	turn := func(t *placement) int { return (t.Subtopology + int(t.Partition)) % a.subtopologies }
	byPartition := slices.Clone(a.tasks)
	slices.SortFunc(byPartition, func(a, b *placement) int {
		if a.Partition != b.Partition {
			return cmp.Compare(a.Partition, b.Partition)
		}
		return cmp.Compare(turn(a), turn(b))
	})
	for _, t := range byPartition {
		give(t, t.previous)
	}
	for _, candidates := range byReadiness {
		for _, t := range byPartition {
			if t.copies == nil {
				give(t, leastLoaded(candidates(t), hasCapacity))
			}
		}
	}
	for _, t := range a.tasks {
		if t.copies == nil {
			give(t, leastLoaded(a.members, hasCapacity))
		}
	}
}

func (t *placement) place(m *member) {
	t.copies = append(t.copies, m.process)
	m.process.tasks++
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
	x, y := p.tasks*len(q.members), q.tasks*len(p.members)
	return x < y || x == y && a.tasks() < b.tasks()
}
