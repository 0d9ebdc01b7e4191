package coordinatortest

import (
	"context"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Each rule is a subtest of Conform, and uses the helpers in conform.go. Time is virtual:
// s.advanceTo(d) moves it to d after the start. By default, the group is "g", sessions last 10s,
// and the initial rebalance delay is 3s. That delay is extended once if more members join during it.
//
// s.join(clientID), s.rejoin(member, clientID) and s.sync(member) send a request in the background.
// Any further arguments of s.sync are pairs of a member ID and its assignment. s.stablePair sets up
// a stable group at 6s, and returns its leader and follower, with the assignments "pa" and "pb".
//
// A background request is a call. Its method response returns the result, and requireBlocked
// requires that it is still waiting. s.requireSynced(call) returns the member's assignment.

// syncRules covers SyncGroup and its deadline.
func syncRules() rules {
	return rules{
		"every member receives its assignment from the leader": func(s *suite) {
			a, b := s.stablePair()
			require.Equal(s, "pb", s.requireSynced(s.sync(b)), "a repeated SyncGroup must return the same assignment")
			require.Equal(s, "pa", s.requireSynced(s.sync(a, b.MemberID, "stolen")), "a stable group must ignore new assignments")
		},
		"a member without an assignment gets empty bytes": func(s *suite) {
			a, b := s.stablePair()
			leaderJoin := s.rejoin(a, "a")
			b = s.requireJoined(s.rejoin(b, "b"))
			a = s.requireJoined(leaderJoin)
			follower := s.sync(b).requireBlocked()
			// The leader omits b, names an unknown member, and names itself twice. The last entry wins.
			require.Equal(s, "last", s.requireSynced(s.sync(a, "nobody", "x", a.MemberID, "first", a.MemberID, "last")))
			require.Empty(s, s.requireSynced(follower))
			require.Equal(s, coordinator.None, s.heartbeat(b))
		},
		"a new member restarts the rebalance before the leader has synced": func(s *suite) {
			a, b := s.stablePair()
			leaderJoin := s.rejoin(a, "a")
			b = s.requireJoined(s.rejoin(b, "b"))
			a = s.requireJoined(leaderJoin)
			waiting := s.sync(b).requireBlocked()
			c := s.join("c")
			require.Equal(s, coordinator.SyncResult{Code: coordinator.RebalanceInProgress}, waiting.response())
			require.Equal(s, coordinator.RebalanceInProgress, s.sync(a, a.MemberID, "void").response().Code)
			leaderJoin = s.rejoin(a, "a")
			b2 := s.requireJoined(s.rejoin(b, "b"))
			a2, c2 := s.requireJoined(leaderJoin), s.requireJoined(c)
			waitB, waitC := s.sync(b2), s.sync(c2)
			s.requireSynced(s.sync(a2, a2.MemberID, "1", b2.MemberID, "2", c2.MemberID, "3"))
			require.Equal(s, "2", s.requireSynced(waitB))
			require.Equal(s, "3", s.requireSynced(waitC))
		},
		"SyncGroup is validated in a fixed order": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.InitialRebalanceDelay, c.MaxMemberBytes = 0, 1000 })
			a := s.requireJoined(s.join("a"))
			big := []coordinator.Assignment{{MemberID: "nobody", Data: make([]byte, 1001)}}
			other := "other"
			// Most requests are invalid in several ways. The error code shows which check runs first.
			for _, c := range []struct {
				request coordinator.SyncRequest
				code    coordinator.Code
			}{
				{coordinator.SyncRequest{MemberID: a.MemberID}, coordinator.InvalidGroupID},
				{coordinator.SyncRequest{Group: "absent", MemberID: a.MemberID}, coordinator.UnknownMemberID},
				{coordinator.SyncRequest{Group: "g", MemberID: "nobody"}, coordinator.UnknownMemberID},
				{coordinator.SyncRequest{Group: "g", MemberID: a.MemberID, InstanceID: &other}, coordinator.UnknownMemberID},
				{coordinator.SyncRequest{Group: "g", MemberID: a.MemberID, ProtocolType: &other, Assignments: big}, coordinator.IllegalGeneration},
				{coordinator.SyncRequest{Group: "g", MemberID: a.MemberID, Generation: 1, ProtocolType: &other, Assignments: big}, coordinator.InconsistentGroupProtocol},
				{coordinator.SyncRequest{Group: "g", MemberID: a.MemberID, Generation: 1, Protocol: &other, Assignments: big}, coordinator.InconsistentGroupProtocol},
				{coordinator.SyncRequest{Group: "g", MemberID: a.MemberID, Generation: 1, Assignments: big}, coordinator.InvalidRequest},
			} {
				require.Equal(s, coordinator.SyncResult{Code: c.code}, s.Sync(s.Context(), c.request))
			}
			require.Equal(s, coordinator.CompletingRebalance, s.describe("g").State)
			r := s.Sync(s.Context(), coordinator.SyncRequest{
				Group: "g", MemberID: a.MemberID, Generation: 1, ProtocolType: ptr("consumer"), Protocol: ptr("range"),
			})
			require.Equal(s, coordinator.SyncResult{ProtocolType: "consumer", Protocol: "range"}, r)
		},
		"MaxMemberBytes applies to each assignment, not to their total": func(s *suite) {
			s.openWith(nil)
			var all []*call[coordinator.JoinResult]
			for range 2000 {
				all = append(all, s.join("c"))
			}
			s.advanceTo(6 * time.Second)
			leaderSync := coordinator.SyncRequest{Group: "g", Generation: 1}
			for _, c := range all {
				if r := s.requireJoined(c); len(r.Members) > 0 { // only the leader gets the member list
					leaderSync.MemberID = r.MemberID
					for _, m := range r.Members {
						leaderSync.Assignments = append(leaderSync.Assignments, coordinator.Assignment{MemberID: m.MemberID, Data: make([]byte, 525)})
					}
				}
			}
			// Together, the 2000 assignments of 525 bytes are just over 1 MiB.
			require.Len(s, leaderSync.Assignments, 2000)
			require.Len(s, s.Sync(s.Context(), leaderSync).Assignment, 525)
			r := coordinator.SyncRequest{Group: "g", Generation: 1, MemberID: leaderSync.Assignments[1999].MemberID}
			require.Len(s, s.Sync(s.Context(), r).Assignment, 525)
		},
		// In the next two rules, sessions last 30s and the rebalance timeout is 20s. The joins complete
		// at 6s, so SyncGroup is due by 26s. Heartbeats do not extend that deadline.
		"a member that does not sync is removed": func(s *suite) {
			s.openWith(nil)
			timeouts := withTimeouts(30*time.Second, 20*time.Second)
			a, b := s.join("a", timeouts), s.join("s", withInstanceID("s"), timeouts)
			s.advanceTo(6 * time.Second)
			leader, idle := s.requireJoined(a), s.requireJoined(b)
			s.requireSynced(s.sync(leader))
			s.advanceTo(16 * time.Second)
			require.Equal(s, coordinator.None, s.heartbeat(idle))
			s.advanceTo(26*time.Second - 1)
			require.Equal(s, coordinator.None, s.heartbeat(idle))
			s.advanceTo(26 * time.Second)
			require.Equal(s, coordinator.UnknownMemberID, s.heartbeat(idle))
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(leader))
		},
		"a leader that does not sync is removed": func(s *suite) {
			s.openWith(nil)
			timeouts := withTimeouts(30*time.Second, 20*time.Second)
			a, b := s.join("a", timeouts), s.join("b", timeouts)
			s.advanceTo(6 * time.Second)
			s.requireJoined(a)
			waiting := s.sync(s.requireJoined(b))
			s.advanceTo(26*time.Second - 1)
			waiting.requireBlocked()
			s.advanceTo(26 * time.Second)
			require.Equal(s, coordinator.RebalanceInProgress, waiting.response().Code)
		},
		"a waiting JoinGroup does not block other requests": func(s *suite) {
			a, b := s.stablePair()
			c := s.join("c").requireBlocked()
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
			require.Equal(s, coordinator.None, s.CheckCommit(s.Context(), requestFrom(a)))
			d := s.join("d", inGroup("other")).requireBlocked()
			joinB := s.rejoin(b, "b").requireBlocked()
			s.advanceTo(9 * time.Second) // the initial delay of the other group ends
			s.requireJoined(d)
			c.requireBlocked()
			s.requireJoined(s.rejoin(a, "a"))
			s.requireJoined(c)
			s.requireJoined(joinB)
		},
		"concurrent requests of one member get the same response": func(s *suite) {
			a, b := s.stablePair()
			first, second := s.rejoin(b, "b"), s.rejoin(b, "b") // unchanged: no rebalance
			require.Equal(s, s.requireJoined(first), s.requireJoined(second))
			c := s.join("c")
			first, second = s.rejoin(b, "b").requireBlocked(), s.rejoin(b, "b").requireBlocked()
			s.requireJoined(s.rejoin(a, "a"))
			require.Equal(s, s.requireJoined(first), s.requireJoined(second))
			s.requireJoined(c)
			b2 := requestFrom(b)
			b2.Generation = 2
			// begin runs a request in the background, and returns its call.
			one := begin(s, func(ctx context.Context) coordinator.SyncResult { return s.Sync(ctx, syncRequestFrom(b2)) })
			two := begin(s, func(ctx context.Context) coordinator.SyncResult { return s.Sync(ctx, syncRequestFrom(b2)) })
			a.Generation = 2
			s.requireSynced(s.sync(a, b.MemberID, "p"))
			require.Equal(s, "p", s.requireSynced(one))
			require.Equal(s, "p", s.requireSynced(two))
		},
	}
}

// syncRequestFrom returns the SyncGroup request of a follower, for the member and generation in r.
func syncRequestFrom(r coordinator.HeartbeatRequest) coordinator.SyncRequest {
	return coordinator.SyncRequest{Group: r.Group, MemberID: r.MemberID, InstanceID: r.InstanceID, Generation: r.Generation}
}
