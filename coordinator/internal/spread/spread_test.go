package spread

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"pgregory.net/rapid"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The assignors' own tests check how evenly the topics are split.
func TestTotalsStayAndFewestPartitionsMove(t *testing.T) {
	const members = 6
	rapid.Check(t, func(t *rapid.T) {
		var topics []Topic
		var want, got, lost, gained [members]int
		for _, size := range append([]int{2}, rapid.SliceOfN(rapid.IntRange(0, 12), 1, 4).Draw(t, "sizes")...) {
			before := rapid.SliceOfN(rapid.IntRange(Nobody, members-1), size, size).Draw(t, "before")
			after := rapid.SliceOfN(rapid.IntRange(0, members-1), size, size).Draw(t, "after")
			topics = append(topics, Topic{before, slices.Clone(after)})
			for _, m := range after {
				want[m]++
			}
		}
		Evenly(topics)
		for _, topic := range topics {
			for p, m := range topic.After {
				got[m]++
				if previous := topic.Before[p]; previous != m {
					gained[m]++
					if previous != Nobody {
						lost[previous]++
					}
				}
			}
		}
		require.Equal(t, want, got)
		for m := range members {
			require.Zero(t, min(lost[m], gained[m]), "member %d both loses and gains partitions", m)
		}
	})
}
