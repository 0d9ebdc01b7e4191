package coordinatortest

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Each rule is a subtest of Conform, and uses the helpers in conform.go. Time is virtual:
// s.advanceTo(d) moves it to d after the start. By default, the group is "g", sessions last 10s,
// and the initial rebalance delay is 3s. A commit with generation -1 comes from a non-member.
// CheckCommit is the membership check of OffsetCommit, and takes the same fields as a heartbeat.
//
// s.join(clientID), s.rejoin(member, clientID) and s.sync(member) send a request in the background.
// Any further arguments of s.sync are pairs of a member ID and its assignment. s.stablePair sets up
// a stable group at 6s, and returns its leader and follower, with the assignments "pa" and "pb".
// s.pairWithStaticFollower does the same, but the follower has the instance ID "s" and is assigned
// "ps".

// emptyGroupRules covers groups that outlive their members.
func emptyGroupRules() rules {
	return rules{
		"a group without members is Empty and keeps its type": func(s *suite) {
			a, b := s.stablePair()
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}, {MemberID: b.MemberID}})
			require.Equal(s, coordinator.Description{Group: "g", State: coordinator.Empty, ProtocolType: "consumer"}, s.describe("g"))
			want := []coordinator.Listing{{Group: "g", ProtocolType: "consumer", State: coordinator.Empty}}
			require.Equal(s, want, s.List(s.Context(), coordinator.Filter{States: []string{"empty"}}))
			require.Equal(s, coordinator.UnknownMemberID, s.heartbeat(a))
			require.Equal(s, coordinator.UnknownMemberID, s.CheckCommit(s.Context(), requestFrom(a)))
			require.Equal(s, coordinator.None, s.CheckCommit(s.Context(), coordinator.HeartbeatRequest{Group: "g", Generation: -1}))
		},
		"an emptied group continues its generation numbers": func(s *suite) {
			a, b := s.stablePair()
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}, {MemberID: b.MemberID}})
			joinTime := time.Since(s.start)
			c := s.join("c")
			s.advanceTo(joinTime + 3*time.Second - 1)
			c.requireBlocked() // c waits for the initial delay, as in a new group
			s.advanceTo(joinTime + 3*time.Second)
			require.Greater(s, s.requireJoined(c).Generation, a.Generation)
		},
		"an emptied group accepts another protocol type": func(s *suite) {
			s.openWithoutDelay()
			a := s.requireJoined(s.join("a"))
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}})
			s.requireJoined(s.join("a", func(r *coordinator.JoinRequest) { r.ProtocolType = "connect" }))
			require.Equal(s, "connect", s.describe("g").ProtocolType)
		},
		"a member that never joined leaves no state": func(s *suite) {
			s.openWith(nil)
			// Neither client completes its join: a disconnects, and b does not retry with the member ID
			// that JoinGroup v4 gives it. The group is gone after the session timeout.
			s.join("a").disconnect()
			s.join("b", joinV4).response()
			require.Equal(s, []string{"g"}, s.listedGroups())
			s.advanceTo(10 * time.Second)
			require.Empty(s, s.listedGroups())
		},
		"a commit by a non-member creates a group": func(s *suite) {
			s.openWith(nil)
			require.Equal(s, coordinator.None, s.CheckCommit(s.Context(), coordinator.HeartbeatRequest{Group: "simple", Generation: -1}))
			require.Equal(s, coordinator.Description{Group: "simple", State: coordinator.Empty}, s.describe("simple"))
			require.Equal(s, []string{"simple"}, s.listedGroups())
			require.Equal(s, coordinator.UnknownMemberID, s.CheckCommit(s.Context(), coordinator.HeartbeatRequest{Group: "simple", Generation: 3}))
		},
		"a commit creates no group beyond MaxGroups": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxGroups, c.InitialRebalanceDelay = 1, 0 })
			commitAsNonMember := func(group string) coordinator.Code {
				return s.CheckCommit(s.Context(), coordinator.HeartbeatRequest{Group: group, Generation: -1})
			}
			a := s.requireJoined(s.join("a"))
			require.Equal(s, coordinator.CoordinatorNotAvailable, commitAsNonMember("simple"))
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}})
			require.Equal(s, coordinator.None, s.Remove(s.Context(), "g"))
			require.Equal(s, coordinator.None, commitAsNonMember("simple"))
		},
		"a removed group leaves no state": func(s *suite) {
			s.openWithoutDelay()
			a := s.requireJoined(s.join("a"))
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}})
			require.Equal(s, coordinator.None, s.Remove(s.Context(), "g"))
			require.Equal(s, coordinator.GroupIDNotFound, s.Remove(s.Context(), "g"))
			require.Equal(s, coordinator.Description{Group: "g", State: coordinator.Dead}, s.describe("g"))
			require.Empty(s, s.listedGroups())
			require.Zero(s, s.Count().Bytes)
			require.EqualValues(s, 1, s.requireJoined(s.join("a")).Generation)
		},
	}
}

// restart kills the coordinator and opens a new one on its stored state.
func (s *suite) restart() {
	s.Helper()
	s.Coordinator = s.traits.Restart(s.T, s.Coordinator, s.cfg)
}

// restartRules covers groups that survive a restart.
func restartRules() rules {
	return rules{
		"members survive a restart": func(s *suite) {
			a, static := s.pairWithStaticFollower()
			before := s.describe("g")
			s.advanceTo(15 * time.Second)
			s.restart()
			require.Equal(s, before, s.describe("g"))
			// The sessions would have ended at 16s, but the restart at 15s renewed them until 25s.
			s.advanceTo(24 * time.Second)
			require.Equal(s, coordinator.None, s.heartbeat(a))
			require.Equal(s, coordinator.None, s.CheckCommit(s.Context(), staticRequestFrom(static, "s")))
			require.Equal(s, "pa", s.requireSynced(s.sync(a)))
			s.advanceTo(34 * time.Second) // one session timeout after the last requests
			s.requireNoMembers("g")
		},
		"a static member can rejoin after a restart": func(s *suite) {
			a, static := s.pairWithStaticFollower()
			s.restart()
			// A new process with the same instance ID replaces the static member, without a rebalance.
			r := s.requireJoined(s.join("s", withInstanceID("s"), joinV4))
			require.EqualValues(s, 1, r.Generation)
			require.Equal(s, "ps", s.requireSynced(s.sync(r)))
			require.Equal(s, coordinator.None, s.heartbeat(a))
			s.restart()
			// The replacement survives the restart: the old member ID is fenced, and the new one works.
			require.Equal(s, coordinator.FencedInstanceID, s.Heartbeat(s.Context(), staticRequestFrom(static, "s")))
			require.Equal(s, coordinator.None, s.Heartbeat(s.Context(), staticRequestFrom(r, "s")))
		},
		"an empty group survives a restart": func(s *suite) {
			a, b := s.stablePair()
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}, {MemberID: b.MemberID}})
			s.restart()
			require.Equal(s, coordinator.Description{Group: "g", State: coordinator.Empty, ProtocolType: "consumer"}, s.describe("g"))
			joinTime := time.Since(s.start)
			c := s.join("c")
			s.advanceTo(joinTime + 3*time.Second)
			require.Greater(s, s.requireJoined(c).Generation, a.Generation)
			// The stored state must still load after this join, and again with no request in between.
			s.restart()
			s.restart()
		},
		"a removed group stays removed after a restart": func(s *suite) {
			a, b := s.stablePair()
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}, {MemberID: b.MemberID}})
			require.Equal(s, coordinator.None, s.Remove(s.Context(), "g"))
			s.restart()
			require.Equal(s, coordinator.Dead, s.describe("g").State)
		},
		"a generation number is never reused": func(s *suite) {
			a, b := s.stablePair()
			leaderJoin := s.rejoin(a, "a")
			b = s.requireJoined(s.rejoin(b, "b"))
			a = s.requireJoined(leaderJoin)
			require.EqualValues(s, 2, a.Generation)
			s.restart() // before the leader has synced
			waiting := s.sync(b).requireBlocked()
			require.Equal(s, "p2", s.requireSynced(s.sync(a, a.MemberID, "p2", b.MemberID, "q2")))
			require.Equal(s, "q2", s.requireSynced(waiting))
			c := s.join("c")
			s.restart() // during a rebalance
			require.Equal(s, coordinator.NotCoordinator, c.disconnect().Code)
			require.Equal(s, coordinator.None, s.heartbeat(a), "the restart must discard c's unfinished join")
			require.Equal(s, "q2", s.requireSynced(s.sync(b)))
			leaderJoin = s.rejoin(a, "a")
			s.requireJoined(s.rejoin(b, "b"))
			require.EqualValues(s, 3, s.requireJoined(leaderJoin).Generation)
		},
	}
}
