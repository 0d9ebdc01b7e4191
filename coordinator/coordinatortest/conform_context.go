package coordinatortest

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Each rule is a subtest of Conform, the conformance suite for coordinators. By default, sessions
// last 10s and the initial rebalance delay is 3s. The rules use these helpers:
//
//   - s.openWith(nil) opens a coordinator with the default configuration.
//   - s.advanceTo(d) moves the virtual clock to d after the start of the test.
//   - s.join("a") sends JoinGroup for the group "g", as a new member with the client ID "a".
//     s.rejoin(m, "a") does so with the member ID of m, and s.sync(m) sends SyncGroup.
//   - Those requests run in the background, and each returns a call. Its method requireBlocked
//     asserts that it is still waiting, and response returns its result. disconnect cancels it,
//     and returns that result. The join option joinV4 makes the request a JoinGroup v4.
//   - s.stablePair opens a coordinator and forms a stable group of two members, the leader first.
//     The clock is then at 6s.
//
// s.traits.OnTime is true for a coordinator whose timers apply timeouts even if no request arrives.

// disconnectRules covers connections that close while a call waits.
func disconnectRules() rules {
	return rules{
		"a new member without an id is removed when it disconnects": func(s *suite) {
			s.openWith(nil)
			for range 100 {
				c := s.join("a").requireBlocked()
				require.Len(s, s.describe("g").Members, 1)
				require.Equal(s, coordinator.JoinResult{Code: coordinator.NotCoordinator}, c.disconnect())
				require.Empty(s, s.List(s.Context(), coordinator.Filter{}))
			}
		},
		"a rebalance continues after the new member that started it disconnects": func(s *suite) {
			a, b := s.stablePair()
			c := s.join("c").requireBlocked()
			joinA := s.rejoin(a, "a").requireBlocked()
			c.disconnect()
			joinA.requireBlocked() // a still waits for b to rejoin
			r := s.requireJoined(s.rejoin(b, "b"))
			require.EqualValues(s, 2, r.Generation)
			require.Len(s, s.requireJoined(joinA).Members, 2)
		},
		"a member with an ID stays in the group when it disconnects": func(s *suite) {
			a, b := s.stablePair()
			c := s.join("c")
			s.advanceTo(8 * time.Second)
			joinB := s.rejoin(b, "b").requireBlocked()
			require.Equal(s, coordinator.JoinResult{Code: coordinator.NotCoordinator, MemberID: b.MemberID}, joinB.disconnect())
			s.advanceTo(12 * time.Second)
			require.Len(s, s.requireJoined(s.rejoin(a, "a")).Members, 3, "b counts as joined although it disconnected")
			s.requireJoined(c)
		},
		"a waiting member's session restarts when it disconnects": func(s *suite) {
			a, b := s.stablePair()
			s.join("c")
			s.advanceTo(8 * time.Second)
			joinB := s.rejoin(b, "b").requireBlocked()
			s.advanceTo(15 * time.Second)
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
			s.advanceTo(17 * time.Second) // b's session has not expired, because its Join was waiting
			joinB.disconnect()
			s.advanceTo(24 * time.Second)
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
			// b's session restarted at 17s, so b is still a member 1ns before 27s, and gone at 27s.
			s.advanceTo(27*time.Second - 1)
			require.Len(s, s.describe("g").Members, 3)
			s.advanceTo(27 * time.Second)
			require.Len(s, s.describe("g").Members, 2)
		},
		"a new static member stays in the group when it disconnects": func(s *suite) {
			s.openWith(nil)
			s.join("s", withInstanceID("s")).disconnect()
			require.Len(s, s.describe("g").Members, 1)
			sessionEnd := 10 * time.Second
			if s.traits.OnTime { // a timer completes its join at 3s, and its session starts again
				sessionEnd = 13 * time.Second
				s.advanceTo(sessionEnd - 1)
				require.Equal(s, coordinator.CompletingRebalance, s.describe("g").State)
			}
			s.advanceTo(sessionEnd)
			s.requireNoMembers("g")
		},
		"a member can repeat SyncGroup after it disconnects": func(s *suite) {
			a, b := s.stablePair()
			leaderJoin := s.rejoin(a, "a")
			b = s.requireJoined(s.rejoin(b, "b"))
			a = s.requireJoined(leaderJoin)
			require.Equal(s, coordinator.SyncResult{Code: coordinator.NotCoordinator}, s.sync(b).requireBlocked().disconnect())
			// The leader gives b the assignment "p", which b receives when it repeats SyncGroup.
			s.requireSynced(s.sync(a, b.MemberID, "p"))
			require.Equal(s, "p", s.requireSynced(s.sync(b)))
		},
		"all members disconnect while they join": func(s *suite) {
			s.openWith(nil)
			var all []*call[coordinator.JoinResult]
			for range 5 {
				// From JoinGroup v4, the first request only obtains a member ID. The second one
				// joins.
				pending := s.join("a", joinV4).response()
				all = append(all, s.rejoin(pending, "a", joinV4))
			}
			s.advanceTo(time.Second)
			for _, c := range all {
				c.disconnect()
			}
			sessionEnd := 11 * time.Second
			if s.traits.OnTime { // a timer completes their join at 6s, and their sessions start again
				sessionEnd = 16 * time.Second
				s.advanceTo(sessionEnd - 1)
				require.Len(s, s.describe("g").Members, 5)
			}
			s.advanceTo(sessionEnd)
			if s.listsExpiredGroups() {
				require.Len(s, s.listedGroups(), 1)
			}
			s.requireNoMembers("g")
		},
	}
}
