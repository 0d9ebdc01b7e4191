package sticky

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"pgregory.net/rapid"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestProperties changes a group's members several times.
func TestProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		subtopologies := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Subtopology {
			return Subtopology{Tasks: rapid.Int32Range(1, 8).Draw(t, "tasks"), Stateful: rapid.Bool().Draw(t, "stateful")}
		}), 1, 3).Draw(t, "subtopologies")
		standbys := rapid.IntRange(0, 2).Draw(t, "standbys")
		var members []Member
		for range 6 {
			members = slices.DeleteFunc(members, func(Member) bool { return rapid.IntRange(0, 4).Draw(t, "leaves") == 4 })
			for range rapid.IntRange(1, 2).Draw(t, "joins") {
				process := rapid.IntRange(0, 4).Draw(t, "process")
				members = append(members, Member{Process: fmt.Sprint(process), Tags: []string{fmt.Sprint(process % 2)}})
			}
			result := Assign(members, subtopologies, standbys)
			checkCopies(t, members, subtopologies, standbys, result)
			checkActive(t, members, result)
			for i := range members {
				members[i].Previous = result[i]
			}
		}
	})
}

func checkCopies(t *rapid.T, members []Member, subtopologies []Subtopology, standbys int, result []Assignment) {
	processes, zones := map[string]bool{}, map[string]bool{}
	actives, copies := map[Task]int{}, map[Task][]Member{}
	for i, m := range members {
		processes[m.Process], zones[m.Tags[0]] = true, true
		for _, task := range result[i].Active {
			actives[task]++
		}
		for _, task := range slices.Concat(result[i].Active, result[i].Standby) {
			require.False(t, slices.ContainsFunc(copies[task], func(other Member) bool { return other.Process == m.Process }))
			copies[task] = append(copies[task], m)
		}
	}
	for i, s := range subtopologies {
		want := 1
		if s.Stateful {
			want = min(1+standbys, len(processes))
		}
		for partition := range s.Tasks {
			task, used := Task{i, partition}, map[string]bool{}
			require.Equal(t, 1, actives[task])
			require.Len(t, copies[task], want)
			for _, m := range copies[task] {
				used[m.Tags[0]] = true
			}
			require.Len(t, used, min(want, len(zones)))
		}
	}
}

// checkActive checks the balance, and that no member both loses and gains active tasks.
func checkActive(t *rapid.T, members []Member, result []Assignment) {
	var counts []int
	for i, m := range members {
		now := result[i].Active
		kept := slices.DeleteFunc(slices.Clone(now), func(task Task) bool { return !slices.Contains(m.Previous.Active, task) })
		require.Len(t, kept, min(len(now), len(m.Previous.Active)))
		counts = append(counts, len(now))
	}
	require.LessOrEqual(t, slices.Max(counts)-slices.Min(counts), 1)
}

// Each member has capacity for one task, and the members with that task's state come in any order.
func TestFailoverPrefersTheReadiestState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		lost, busy := []Task{{0, 0}}, []Task{{0, 1}, {0, 2}}
		standby := Member{Process: "standby", Previous: Assignment{Standby: lost}}
		sibling, old := Member{Process: "standby"}, Member{Process: "old", Stored: lost}
		if rapid.Bool().Draw(t, "reported") {
			sibling.Stored = lost
		}
		members := []Member{standby, sibling, old, {Process: "empty"}}
		occupied := rapid.IntRange(0, 2).Draw(t, "occupied")
		for i := range occupied {
			members[i].Previous.Active = busy[i : i+1]
		}
		want := members[occupied]
		members = rapid.Permutation(members).Draw(t, "order")
		result := Assign(members, []Subtopology{{Tasks: 3, Stateful: true}}, rapid.IntRange(0, 2).Draw(t, "standbys"))
		got := slices.IndexFunc(result, func(a Assignment) bool { return slices.Equal(a.Active, lost) })
		require.Equal(t, want, members[got])
	})
}

// Whichever process is lost, most of its tasks go to a process with their standby. Zones leave fewer
// partners to choose from, and the balance of active tasks limits what those may take.
func TestStandbysAreUsedAtFailover(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ zones, standbys, percentRebuilt int }{{1, 1, 10}, {1, 2, 10}, {2, 2, 10}, {3, 1, 20}, {3, 2, 20}} {
		for _, oneByOne := range []bool{false, true} {
			var moved, rebuilt int
			for seed := range uint64(30) {
				rng := rand.New(rand.NewPCG(seed, 0))
				processes, threads := 3+rng.IntN(5), 1+rng.IntN(3)
				subtopologies := []Subtopology{{Tasks: 6 + rng.Int32N(54), Stateful: true}}
				var members []Member
				for p := range processes {
					members = append(members, slices.Repeat([]Member{{Process: fmt.Sprint(p), Tags: []string{fmt.Sprint(p % c.zones)}}}, threads)...)
					if oneByOne || p == processes-1 {
						for i, a := range Assign(members, subtopologies, c.standbys) {
							members[i].Previous = a
						}
					}
				}
				for p := range processes {
					survivors := slices.Delete(slices.Clone(members), p*threads, (p+1)*threads)
					m, r := countFailover(survivors, Assign(survivors, subtopologies, c.standbys))
					moved, rebuilt = moved+m, rebuilt+r
				}
			}
			limit := c.percentRebuilt
			if oneByOne {
				limit += 5 // running standbys move only if they pile up
			}
			require.Less(t, 100*rebuilt, limit*moved, "%+v, started one by one: %t", c, oneByOne)
		}
	}
}

// A lost process takes its own standbys with it, and those of its active tasks are promoted. Spreading
// must not move many more than these, whether or not the tasks divide evenly.
func TestFailoverKeepsOtherStandbys(t *testing.T) {
	t.Parallel()
	const tasks, threads = 600, 4
	subtopologies := []Subtopology{{Tasks: tasks, Stateful: true}}
	members := make([]Member, 31*threads)
	for i := range members {
		members[i].Process = fmt.Sprint(i / threads)
	}
	for step := range 6 {
		moved := 0
		for i, a := range Assign(members, subtopologies, 1) {
			for _, task := range members[i].Previous.Standby {
				if !slices.Contains(a.Standby, task) && !slices.Contains(a.Active, task) {
					moved++
				}
			}
			members[i].Previous = a
		}
		require.Less(t, moved, tasks/10, "step %d", step)
		members = members[threads:]
	}
}

// countFailover counts the active tasks that have moved, and those whose new process had no standby.
func countFailover(members []Member, result []Assignment) (moved, rebuilt int) {
	for i, m := range members {
		for _, task := range result[i].Active {
			if slices.Contains(m.Previous.Active, task) {
				continue
			}
			moved++
			hadStandby := func(other Member) bool {
				return other.Process == m.Process && slices.Contains(other.Previous.Standby, task)
			}
			if !slices.ContainsFunc(members, hadStandby) {
				rebuilt++
			}
		}
	}
	return moved, rebuilt
}

func TestStandbyTakesOver(t *testing.T) {
	first, second := []Task{{0, 0}}, []Task{{0, 1}}
	result := Assign([]Member{
		{Process: "a", Previous: Assignment{Standby: second}},
		{Process: "b"},
		{Process: "c", Stored: first},
	}, []Subtopology{{Tasks: 2, Stateful: true}}, 0)
	require.Equal(t, []Assignment{{Active: second}, {}, {Active: first}}, result)
}

func TestFewTasksSpreadOverProcesses(t *testing.T) {
	result := Assign([]Member{{Process: "a"}, {Process: "a"}, {Process: "b"}, {Process: "b"}}, []Subtopology{{Tasks: 2}}, 1)
	require.Equal(t, []Assignment{{Active: []Task{{0, 0}}}, {}, {Active: []Task{{0, 1}}}, {}}, result)
}

// With three zones and two standbys, each zone has a copy of every task. The members of a small zone
// then exceed a fair share. They must still keep their standbys, and divide them evenly.
func TestSmallZoneKeepsItsStandbys(t *testing.T) {
	t.Parallel()
	const tasks, small = 600, 6
	members := make([]Member, 30)
	for i := range members {
		members[i] = Member{Process: fmt.Sprint(i), Tags: []string{fmt.Sprint(i % 2)}}
		if i < small {
			members[i].Tags = []string{"small"}
		}
	}
	// rebalance returns how many standbys the small zone must build.
	rebalance := func(members []Member) (built int) {
		for i, a := range Assign(members, []Subtopology{{Tasks: tasks, Stateful: true}}, 2) {
			had := slices.Concat(members[i].Previous.Active, members[i].Previous.Standby)
			for _, task := range a.Standby {
				if i < small && !slices.Contains(had, task) {
					built++
				}
			}
			require.LessOrEqual(t, len(a.Active)+len(a.Standby), tasks/small*11/10)
			members[i].Previous = a
		}
		return built
	}
	rebalance(members)
	require.Zero(t, rebalance(members), "nothing has changed")
	require.Less(t, rebalance(members[:29]), tasks/30, "another zone has lost a member")
}
