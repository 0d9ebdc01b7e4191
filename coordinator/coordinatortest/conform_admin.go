package coordinatortest

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// A rule is a named test that every coordinator must pass. Conform runs each as a subtest, with the
// helpers in conform.go. Time is virtual: s.advanceTo(d) sets the clock to d after the start.
// s.openWith(nil) opens a coordinator with the default configuration, in which the initial
// rebalance delay is 3s. s.join and s.sync send a request for the group "g" in the background, and
// sessions last 10s. s.stablePair sets up a stable group of two members, which takes until 6s.

// adminRules covers the calls behind admin tools, status pages and metrics.
func adminRules() rules {
	return rules{
		"an unknown group cannot be removed": func(s *suite) {
			s.openWith(nil)
			require.Equal(s, coordinator.GroupIDNotFound, s.Remove(s.Context(), "g"))
			require.Empty(s, s.History(s.Context(), "g"))
		},
		"a group with members cannot be removed": func(s *suite) {
			a, b := s.stablePair()
			require.Equal(s, coordinator.NonEmptyGroup, s.Remove(s.Context(), "g"))
			require.Equal(s, coordinator.None, s.heartbeat(a))
			require.Equal(s, coordinator.None, s.heartbeat(b))
		},
		"a group with a pending member ID cannot be removed": func(s *suite) {
			s.openWith(nil)
			// With JoinGroup v4, a new member first gets only an ID. The ID is pending until the
			// member joins again with it.
			pending := s.join("a", joinV4).response()
			require.Equal(s, coordinator.NonEmptyGroup, s.Remove(s.Context(), "g"))
			s.rejoin(pending, "a", joinV4).requireBlocked()
			s.advanceTo(time.Second)
			require.Equal(s, coordinator.NonEmptyGroup, s.Remove(s.Context(), "g"))
		},
		"the history records each rebalance with its reason": func(s *suite) {
			a, b := s.stablePair()
			s.advanceTo(8 * time.Second)
			third := s.join("c")
			s.advanceTo(9 * time.Second)
			leader := s.rejoin(a, "a")
			s.requireJoined(s.rejoin(b, "b"))
			s.requireJoined(leader)
			s.requireJoined(third)
			got := s.History(s.Context(), "g")
			require.Len(s, got, 2)
			for i := range got {
				require.NotEmpty(s, got[i].Reason)
				got[i].Began, got[i].Completed = got[i].Began.UTC(), got[i].Completed.UTC()
			}
			require.NotEqual(s, got[0].Reason, got[1].Reason)
			at := func(d time.Duration) time.Time { return s.start.Add(d).UTC().Truncate(time.Millisecond) }
			require.Equal(s, coordinator.Rebalance{
				Began: at(0), Completed: at(6 * time.Second), Generation: 1, Members: 2, Protocol: "range", Reason: got[0].Reason,
			}, got[0])
			require.Equal(s, coordinator.Rebalance{
				Began: at(8 * time.Second), Completed: at(9 * time.Second), Generation: 2, Members: 3, Protocol: "range", Reason: got[1].Reason,
			}, got[1])
		},
		"the history keeps only the latest rebalances": func(s *suite) {
			s.openWithoutDelay()
			a := s.requireJoined(s.join("a"))
			for range coordinator.HistoryLength + 5 {
				s.requireSynced(s.sync(a))
				a = s.requireJoined(s.rejoin(a, "a")) // the leader's rejoin starts a new generation
			}
			got := s.History(s.Context(), "g")
			require.Len(s, got, coordinator.HistoryLength)
			require.Equal(s, a.Generation, got[len(got)-1].Generation)
			require.Equal(s, a.Generation-coordinator.HistoryLength+1, got[0].Generation)
			require.EqualValues(s, coordinator.HistoryLength+6, s.Count().Rebalances) // the first join and all rejoins
		},
		"groups are counted by state": func(s *suite) {
			s.openWith(nil)
			require.Zero(s, s.groupCounts())
			first := s.join("a")
			s.join("b", inGroup("other"))
			require.Equal(s, counts{preparing: 2, members: 2}, s.groupCounts())
			require.Positive(s, s.Count().Bytes)
			s.advanceTo(3 * time.Second)
			a := s.requireJoined(first)
			require.Equal(s, counts{completing: 2, members: 2}, s.groupCounts())
			s.requireSynced(s.sync(a))
			require.Equal(s, counts{completing: 1, stable: 1, members: 2}, s.groupCounts())
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}})
			afterLeave := counts{completing: 1, members: 1}
			if s.traits.Keeps { // groups outlive their members
				afterLeave.empty = 1
			}
			require.Equal(s, afterLeave, s.groupCounts())
			require.EqualValues(s, 2, s.Count().Rebalances)
			// The session of "b", the only member of the group "other", began at 3s and ends now.
			s.advanceTo(13 * time.Second)
			s.requireNoMembers("other")
			if s.traits.Keeps {
				require.Equal(s, counts{empty: 2}, s.groupCounts())
				require.Equal(s, coordinator.None, s.Remove(s.Context(), "g"))
				require.Equal(s, coordinator.None, s.Remove(s.Context(), "other"))
			}
			require.Zero(s, s.groupCounts())
			require.Zero(s, s.Count().Bytes)
		},
	}
}

// counts holds the number of groups in each state, and the total number of members.
type counts struct{ empty, preparing, completing, stable, members int }

func (s *suite) groupCounts() counts {
	c := s.Count()
	return counts{
		c.Groups[coordinator.Empty], c.Groups[coordinator.PreparingRebalance],
		c.Groups[coordinator.CompletingRebalance], c.Groups[coordinator.Stable], c.Members,
	}
}
