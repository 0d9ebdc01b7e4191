package coordinatortest

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Each rule is a subtest of Conform, written with the helpers in conform.go. Time is virtual, and
// s.until(d) advances it to d after the start. s.join sends a JoinGroup for the group "g" in the
// background, and s.again rejoins with a member ID. On the returned call, waits asserts that there
// is no response yet, answer returns the response, and cut disconnects. s.pair sets up a stable
// group of two members, at 6s. s.beat sends a Heartbeat. By default, sessions last 10s and the
// initial rebalance delay is 3s.

// contextRules covers connections that close while a call waits.
func contextRules() rules {
	return rules{
		"a new member without an id is removed when it disconnects": func(s *suite) {
			s.config(nil)
			for range 100 {
				c := s.join("a").waits()
				require.Len(s, s.describe("g").Members, 1)
				require.Equal(s, coordinator.JoinResult{Code: coordinator.NotCoordinator}, c.cut())
				require.Empty(s, s.List(s.Context(), coordinator.Filter{}))
			}
		},
		"the rebalance that it started continues without it": func(s *suite) {
			a, b := s.pair()
			c := s.join("c").waits()
			again := s.again(a, "a").waits()
			c.cut()
			again.waits() // for b
			r := s.joined(s.again(b, "b"))
			require.EqualValues(s, 2, r.Generation)
			require.Len(s, s.joined(again).Members, 2)
		},
		"a member with an id keeps its place": func(s *suite) {
			a, b := s.pair()
			c := s.join("c")
			s.until(8 * time.Second)
			gone := s.again(b, "b").waits()
			require.Equal(s, coordinator.JoinResult{Code: coordinator.NotCoordinator, MemberID: b.MemberID}, gone.cut())
			s.until(12 * time.Second)
			require.Len(s, s.joined(s.again(a, "a")).Members, 3, "nobody waits for b")
			s.joined(c)
		},
		"its session runs from then": func(s *suite) {
			a, b := s.pair()
			s.join("c")
			s.until(8 * time.Second)
			gone := s.again(b, "b").waits()
			s.until(15 * time.Second)
			require.Equal(s, coordinator.RebalanceInProgress, s.beat(a))
			s.until(17 * time.Second) // b's session has not expired, because its Join was waiting
			gone.cut()
			s.until(24 * time.Second)
			require.Equal(s, coordinator.RebalanceInProgress, s.beat(a))
			s.until(27*time.Second - 1)
			require.Len(s, s.describe("g").Members, 3)
			s.until(27 * time.Second)
			require.Len(s, s.describe("g").Members, 2)
		},
		"a static newcomer stays": func(s *suite) {
			s.config(nil)
			s.join("s", static("s")).cut()
			require.Len(s, s.describe("g").Members, 1)
			end := 10 * time.Second
			if s.traits.OnTime { // its join completes at 3s, and its session starts again
				end = 13 * time.Second
				s.until(end - 1)
				require.Equal(s, coordinator.CompletingRebalance, s.describe("g").State)
			}
			s.until(end)
			s.requireAlone("g")
		},
		"a Sync whose connection closes": func(s *suite) {
			a, b := s.pair()
			leader := s.again(a, "a")
			b = s.joined(s.again(b, "b"))
			a = s.joined(leader)
			require.Equal(s, coordinator.SyncResult{Code: coordinator.NotCoordinator}, s.sync(b).waits().cut())
			s.synced(s.sync(a, b.MemberID, "p"))
			require.Equal(s, "p", s.synced(s.sync(b)))
		},
		"all members disconnect while they join": func(s *suite) {
			s.config(nil)
			var all []*call[coordinator.JoinResult]
			for range 5 {
				sent := s.join("a", v4).answer()
				all = append(all, s.again(sent, "a", v4))
			}
			s.until(time.Second)
			for _, c := range all {
				c.cut()
			}
			end := 11 * time.Second
			if s.traits.OnTime { // their join completes at 6s, and their sessions start again
				end = 16 * time.Second
				s.until(end - 1)
				require.Len(s, s.describe("g").Members, 5)
			}
			s.until(end)
			require.Len(s, s.listed(), 1)
			s.requireAlone("g")
		},
	}
}
