package lists

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func length(s string) int { return len(s) }

func TestMap(t *testing.T) {
	require.Equal(t, []int{2, 0}, Map([]string{"ab", ""}, length))
	require.Equal(t, []int{}, Map(nil, length))
}

func TestSeqStopsWithItsReader(t *testing.T) {
	require.Equal(t, []int{2, 0}, slices.Collect(Seq([]string{"ab", ""}, length)))
	calls := 0
	for range Seq([]int{1, 2}, func(n int) int { calls++; return n }) {
		break
	}
	require.Equal(t, 1, calls)
}

func TestSum(t *testing.T) {
	require.Equal(t, int64(3), Sum([]string{"ab", "", "c"}, length))
}

func TestDistinctKeepsTheOrderOfFirstAppearance(t *testing.T) {
	require.Equal(t, []string{"b", "a", ""}, Distinct([]string{"b", "a", "b", "", "a", ""}))
	require.Empty(t, Distinct[string](nil))
}

func TestSetLeavesItsArgumentAlone(t *testing.T) {
	list := []string{"b", "a", "b"}
	require.Equal(t, []string{"a", "b"}, Set(list))
	require.Equal(t, []string{"b", "a", "b"}, list)
	require.Nil(t, Set([]string{}))
}

func TestSlotAppendsOnlyForNewKeys(t *testing.T) {
	list, index := []int{7}, map[string]int{}
	for _, key := range []string{"b", "a", "b"} {
		*Slot(&list, index, key, 10) += 1
	}
	require.Equal(t, []int{7, 12, 11}, list)
}
