package sticky

import (
	"fmt"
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
