package coordinatortest

import (
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Each rule is a subtest of Conform, and uses the helpers in conform.go. Time is virtual:
// s.advanceTo(d) moves it to d after the start. s.join and s.sync send a request for the group "g"
// in the background, and s.stablePair sets up a stable group of two members, at 6s. By default,
// sessions last 10s and the initial rebalance delay is 3s.
//
// s.openWith(nil) opens a coordinator with the default configuration. s.rejoin(m, client) sends
// another JoinGroup for the member m under the given client name. requireBlocked checks that a
// request has no response yet, and response returns it. A time such as 16*time.Second-1 is one
// nanosecond before a deadline.
//
// CheckCommit is the membership check of OffsetCommit, and takes the same fields as a heartbeat.
// requestFrom(m) builds those fields for a member, and staticRequestFrom adds an instance ID.

// memberRules covers Heartbeat, LeaveGroup, the check of OffsetCommit, and sessions.
func memberRules() rules {
	return rules{
		"heartbeats from unknown members or generations are rejected": func(s *suite) {
			s.openWith(nil)
			require.Equal(s, coordinator.InvalidGroupID, s.Heartbeat(s.Context(), coordinator.HeartbeatRequest{}))
			require.Equal(s, coordinator.UnknownMemberID, s.Heartbeat(s.Context(), coordinator.HeartbeatRequest{Group: "g"}))
			a, _ := s.stablePair()
			require.Equal(s, coordinator.UnknownMemberID, s.Heartbeat(s.Context(), staticRequestFrom(a, "i")))
			a.Generation++
			require.Equal(s, coordinator.IllegalGeneration, s.heartbeat(a))
			require.Empty(s, s.describe("other").Members)
			require.Len(s, s.List(s.Context(), coordinator.Filter{}), 1, "describing an unknown group must not create it")
		},
		"a session expires without heartbeats": func(s *suite) {
			a, b := s.stablePair()
			s.advanceTo(16*time.Second - 1)
			require.Equal(s, coordinator.None, s.heartbeat(a))
			s.advanceTo(16 * time.Second)
			require.Equal(s, coordinator.UnknownMemberID, s.heartbeat(b))
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
		},
		"OffsetCommit and SyncGroup renew a session": func(s *suite) {
			a, b := s.stablePair()
			s.advanceTo(15 * time.Second)
			require.Equal(s, coordinator.None, s.CheckCommit(s.Context(), requestFrom(a)))
			s.requireSynced(s.sync(b))
			s.advanceTo(24 * time.Second)
			require.Equal(s, coordinator.None, s.heartbeat(a))
			require.Equal(s, coordinator.None, s.heartbeat(b))
		},
		"the join phase completes when an absent member's session expires": func(s *suite) {
			_, b := s.stablePair()
			c := s.join("c")
			s.advanceTo(14 * time.Second)
			joinB := s.rejoin(b, "b").requireBlocked()
			s.advanceTo(16*time.Second - 1)
			c.requireBlocked()
			s.advanceTo(16 * time.Second) // the leader's session expires
			require.Equal(s, b.MemberID, s.requireJoined(c).LeaderID)
			require.Len(s, s.requireJoined(joinB).Members, 2)
		},
		"a new member's join fails after NewMemberJoinTimeout": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.InitialRebalanceDelay, c.NewMemberJoinTimeout = 0, 30*time.Second })
			a := s.requireJoined(s.join("a", withTimeouts(5*time.Minute, 5*time.Minute)))
			b := s.join("b")
			s.advanceTo(30*time.Second - 1)
			b.requireBlocked()
			s.advanceTo(30 * time.Second)
			require.Equal(s, coordinator.JoinResult{Code: coordinator.UnknownMemberID}, b.response())
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
		},
		"LeaveGroup removes known members and starts one rebalance": func(s *suite) {
			a, b := s.stablePair()
			code, codes := s.Leave(s.Context(), "", []coordinator.Identity{{MemberID: a.MemberID}})
			require.Equal(s, coordinator.InvalidGroupID, code)
			require.Empty(s, codes)
			code, codes = s.Leave(s.Context(), "absent", []coordinator.Identity{{MemberID: a.MemberID}, {}})
			require.Equal(s, coordinator.None, code)
			require.Equal(s, []coordinator.Code{coordinator.UnknownMemberID, coordinator.UnknownMemberID}, codes)
			code, codes = s.Leave(s.Context(), "g", nil)
			require.Equal(s, coordinator.None, code)
			require.Empty(s, codes)
			require.Equal(s, coordinator.None, s.heartbeat(b), "an empty LeaveGroup must not start a rebalance")
			_, codes = s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: a.MemberID}, {MemberID: a.MemberID}, {MemberID: "unknown"}, {}})
			require.Equal(s, []coordinator.Code{coordinator.None, coordinator.UnknownMemberID, coordinator.UnknownMemberID, coordinator.UnknownMemberID}, codes)
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(b))
			r := s.requireJoined(s.rejoin(b, "b"))
			require.EqualValues(s, 2, r.Generation, "LeaveGroup must start exactly one rebalance")
			require.Equal(s, b.MemberID, r.LeaderID)
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: b.MemberID}})
			s.requireNoMembers("g")
		},
		"LeaveGroup fails the member's waiting JoinGroup": func(s *suite) {
			a, b := s.stablePair()
			s.join("c")
			waiting := s.rejoin(b, "b").requireBlocked()
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: b.MemberID}})
			require.Equal(s, coordinator.JoinResult{Code: coordinator.UnknownMemberID}, waiting.response())
			require.Len(s, s.requireJoined(s.rejoin(a, "a")).Members, 2)
		},
		"LeaveGroup removes a member ID that was issued but has not joined": func(s *suite) {
			a, b := s.stablePair()
			// From JoinGroup v4 on, a new member first gets only a "pending" ID, and must then join
			// again with that ID.
			pending := s.join("c", joinV4).response()
			_, codes := s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: pending.MemberID}})
			require.Equal(s, []coordinator.Code{coordinator.None}, codes)
			require.Equal(s, coordinator.None, s.heartbeat(b), "removing a pending ID must not start a rebalance")
			pending = s.join("c", joinV4).response()
			s.rejoin(b, "changed").requireBlocked()
			leader := s.rejoin(a, "a").requireBlocked() // the join phase waits for the pending ID
			s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: pending.MemberID}})
			s.requireJoined(leader)
		},
		"OffsetCommit is checked against the group's state and generation": func(s *suite) {
			s.openWith(nil)
			nonMember := coordinator.HeartbeatRequest{Group: "g", Generation: -1}
			check := func(want coordinator.Code, r coordinator.HeartbeatRequest) {
				s.Helper()
				require.Equal(s, want, s.CheckCommit(s.Context(), r))
			}
			absent := s.traits.AbsentCommit // the code for a commit to a group that does not exist
			if absent == coordinator.None { // the trait is not set
				absent = coordinator.UnknownMemberID
			}
			check(absent, coordinator.HeartbeatRequest{Group: "g", Generation: 3})
			check(coordinator.None, nonMember)
			check(coordinator.None, coordinator.HeartbeatRequest{Generation: -1}) // the group ID "" is valid here
			first := s.join("a")
			s.advanceTo(3 * time.Second)
			a := s.requireJoined(first)
			check(coordinator.RebalanceInProgress, requestFrom(a))
			s.requireSynced(s.sync(a))
			check(coordinator.None, requestFrom(a))
			check(coordinator.UnknownMemberID, nonMember)
			check(coordinator.UnknownMemberID, staticRequestFrom(a, "i"))
			// A commit with any other generation is rejected.
			for _, delta := range []int32{-2, -1, 1} {
				wrong := requestFrom(a)
				wrong.Generation += delta
				check(coordinator.IllegalGeneration, wrong)
			}
			// A new member starts a rebalance. Until its join phase ends, a may still commit.
			s.join("b")
			check(coordinator.None, requestFrom(a))
		},
	}
}
