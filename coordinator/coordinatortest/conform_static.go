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
// In this file, the string "s" is the static member's instance ID, and "ps" is its assignment. "pa"
// is the assignment of the dynamic member. The first argument of join names the client, and also
// serves as its protocol metadata. The options joinV4 and joinV9 select the JoinGroup version.
//
// s.join, s.rejoin and s.sync return a call. Its method response returns the result, and
// requireBlocked requires that it is still waiting. staticRequestFrom(member, instanceID) builds a
// heartbeat request, which also serves for CheckCommit, the membership check of OffsetCommit.

// staticRules covers static membership (KIP-345 and KIP-814).
func staticRules() rules {
	return rules{
		"a static member's restart does not affect the others": func(s *suite) {
			a, static := s.pairWithStaticFollower()
			s.advanceTo(10 * time.Second)
			r := s.requireJoined(s.join("s", withInstanceID("s"), joinV4))
			require.NotEqual(s, static.MemberID, r.MemberID)
			require.EqualValues(s, 1, r.Generation)
			require.Equal(s, a.MemberID, r.LeaderID)
			require.Empty(s, r.Members)
			require.Equal(s, coordinator.None, s.heartbeat(a))
			require.Equal(s, "ps", s.requireSynced(s.sync(r)))
			require.Equal(s, coordinator.None, s.Heartbeat(s.Context(), staticRequestFrom(r, "s")))
		},
		"the replaced id is fenced": func(s *suite) {
			_, static := s.pairWithStaticFollower()
			s.requireJoined(s.join("s", withInstanceID("s")))
			old := staticRequestFrom(static, "s")
			require.Equal(s, coordinator.FencedInstanceID, s.Heartbeat(s.Context(), old))
			require.Equal(s, coordinator.FencedInstanceID, s.CheckCommit(s.Context(), old))
			require.Equal(s, coordinator.FencedInstanceID, s.Sync(s.Context(), syncRequestFrom(old)).Code)
			require.Equal(s, coordinator.JoinResult{Code: coordinator.FencedInstanceID, MemberID: static.MemberID}, s.rejoin(static, "s", withInstanceID("s")).response())
			_, codes := s.Leave(s.Context(), "g", []coordinator.Identity{{MemberID: static.MemberID, InstanceID: ptr("s")}, {MemberID: static.MemberID}})
			require.Equal(s, []coordinator.Code{coordinator.FencedInstanceID, coordinator.UnknownMemberID}, codes)
			require.Equal(s, coordinator.UnknownMemberID, s.heartbeat(static), "without its instance ID, the old member must be unknown")
		},
		"a call that waits under the old id is fenced": func(s *suite) {
			s.openWith(nil)
			first := s.join("s", withInstanceID("s")).requireBlocked()
			second := s.join("s", withInstanceID("s")).requireBlocked()
			r := first.response()
			require.Equal(s, coordinator.FencedInstanceID, r.Code)
			require.NotEmpty(s, r.MemberID)
			s.advanceTo(3 * time.Second)
			require.Len(s, s.requireJoined(second).Members, 1)
		},
		"a restarted static leader gets the member list only from v9 on": func(s *suite) {
			static, a := s.pairWithStaticLeader()
			beforeV9 := s.requireJoined(s.join("s", withInstanceID("s"), joinV4))
			require.Equal(s, static.MemberID, beforeV9.LeaderID, "before v9, the response must name the leader's old member ID")
			require.Empty(s, beforeV9.Members)
			require.False(s, beforeV9.SkipAssignment)
			r := s.requireJoined(s.join("other", withInstanceID("s"), joinV9))
			require.Equal(s, r.MemberID, r.LeaderID)
			require.Len(s, r.Members, 2)
			require.True(s, r.SkipAssignment)
			require.Equal(s, coordinator.None, s.heartbeat(a), "changed metadata must not start a rebalance")
			require.Equal(s, "ps", s.requireSynced(s.sync(r)))
		},
		"a restart that changes the selected protocol starts a rebalance": func(s *suite) {
			x, y := coordinator.Protocol{Name: "x"}, coordinator.Protocol{Name: "y"}
			static, a := s.pairWithStaticLeader(withProtocols(x, y))
			require.Equal(s, "x", static.Protocol)
			c := s.join("s", withInstanceID("s"), withProtocols(y, x), joinV9).requireBlocked()
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
			s.rejoin(a, "a", withProtocols(x, y)).response()
			require.Equal(s, "y", s.requireJoined(c).Protocol, "the leader's preference must break a tie")
		},
		"a restart before the leader has synced starts a rebalance": func(s *suite) {
			s.openWith(nil)
			a, b := s.join("a"), s.join("s", withInstanceID("s"))
			s.advanceTo(6 * time.Second)
			leader, static := s.requireJoined(a), s.requireJoined(b)
			waiting := s.sync(static).requireBlocked()
			s.join("s", withInstanceID("s")).requireBlocked()
			require.Equal(s, coordinator.FencedInstanceID, waiting.response().Code)
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(leader))
		},
		"LeaveGroup removes a static member by its instance ID": func(s *suite) {
			a, _ := s.pairWithStaticFollower()
			_, codes := s.Leave(s.Context(), "g", []coordinator.Identity{{InstanceID: ptr("s")}, {InstanceID: ptr("s")}, {}})
			require.Equal(s, []coordinator.Code{coordinator.None, coordinator.UnknownMemberID, coordinator.UnknownMemberID}, codes)
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
		},
		"static and dynamic members can share a group": func(s *suite) {
			a, _ := s.pairWithStaticFollower()
			require.Equal(s, ptr("s"), a.Members[1].InstanceID)
			require.Nil(s, a.Members[0].InstanceID)
		},
	}
}

// pairWithStaticFollower returns a stable group of a dynamic leader and the static member "s".
func (s *suite) pairWithStaticFollower() (leader, static coordinator.JoinResult) {
	s.Helper()
	return s.stablePairWith([]joinOption{}, []joinOption{withInstanceID("s")}, "pa", "ps")
}

// pairWithStaticLeader returns a stable group of the static leader "s" and a dynamic member. The
// options apply to the JoinGroup requests of both.
func (s *suite) pairWithStaticLeader(options ...joinOption) (static, follower coordinator.JoinResult) {
	s.Helper()
	return s.stablePairWith(append(options, withInstanceID("s")), options, "ps", "pa")
}

// stablePairWith returns a stable group of two members, the leader first. first and second modify their
// Join requests, and assignment1 and assignment2 are their assignments.
func (s *suite) stablePairWith(first, second []joinOption, assignment1, assignment2 string) (leader, follower coordinator.JoinResult) {
	s.Helper()
	s.openWith(nil)
	c1, c2 := s.join("a", first...), s.join("b", second...)
	s.advanceTo(6 * time.Second)
	leader, follower = s.requireJoined(c1), s.requireJoined(c2)
	waiting := s.sync(follower)
	require.Equal(s, assignment1, s.requireSynced(s.sync(leader, leader.MemberID, assignment1, follower.MemberID, assignment2)))
	require.Equal(s, assignment2, s.requireSynced(waiting))
	return leader, follower
}
