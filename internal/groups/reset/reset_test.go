package reset

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestPlan(t *testing.T) {
	p := Partition{Topic: "orders", Index: 1, Committed: 12, Start: 10, End: 20, AtTime: 17}
	for i, c := range []struct {
		target Target
		want   int64
	}{
		{ToEarliest(), 10}, {ToLatest(), 20}, {ToOffset(15), 15}, {ToOffset(-1), 10}, {ToOffset(21), 20}, {ToTime(time.Time{}), 17},
		{ShiftBy(1), 13}, {ShiftBy(math.MinInt64), 10}, {ShiftBy(math.MaxInt64), 20}, {Past(12), 13}, {Past(19), 20},
	} {
		steps, err := c.target.Plan([]Partition{p})
		require.NoError(t, err, i)
		require.Equal(t, []Step{{p, c.want}}, steps, i)
	}
	uncommitted := Partition{Topic: "orders", Index: 2, Committed: -1, End: 20}
	for want, target := range map[string]Target{
		"orders/2: the group has committed nothing that could be shifted": ShiftBy(1),
		"orders/1: the group is already past offset 11":                   Past(11),
		"orders/1: there is no record at offset 9":                        Past(9),
		"orders/1: there is no record at offset 20":                       Past(20),
	} {
		_, err := target.Plan([]Partition{p, uncommitted})
		require.EqualError(t, err, want)
	}
}
