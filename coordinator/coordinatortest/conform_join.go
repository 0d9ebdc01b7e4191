package coordinatortest

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Each rule is a subtest of Conform, and uses the helpers in conform.go. Time is virtual:
// s.advanceTo(d) moves it to d after the start. s.join and s.sync send a request for the group "g"
// in the background, and s.stablePair sets up a stable group of two members, at 6s. By default,
// sessions last 10s and the initial rebalance delay is 3s.
//
// The first argument of s.join is the client ID, which is also the member's metadata. withTimeouts
// sets the session timeout and the rebalance timeout, in that order. A pending member ID is one
// that was returned with MEMBER_ID_REQUIRED, and has not been used to join yet.
//
// s.join returns a call. Its method response returns the result, and requireBlocked requires that
// it is still waiting. s.rejoin(member, clientID) joins with the ID of an existing member.

// joinRules covers JoinGroup, the initial delay and the join phase.
func joinRules() rules {
	return rules{
		"the first member waits for the initial delay": func(s *suite) {
			s.openWith(nil) // the default configuration
			a := s.join("a")
			s.advanceTo(2999 * time.Millisecond)
			a.requireBlocked()
			s.advanceTo(3 * time.Second)
			r := s.requireJoined(a)
			require.Regexp(s, `^a-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`, r.MemberID)
			require.Equal(s, coordinator.JoinResult{
				Generation: 1, ProtocolType: "consumer", Protocol: "range", LeaderID: r.MemberID, MemberID: r.MemberID,
				Members: []coordinator.JoinedMember{{MemberID: r.MemberID, Metadata: []byte("a")}},
			}, r)
		},
		"JoinGroup v4 and later require a member ID": func(s *suite) {
			s.openWith(nil)
			pending := s.join("a", joinV4).response()
			require.Equal(s, coordinator.JoinResult{Code: coordinator.MemberIDRequired, MemberID: pending.MemberID}, pending)
			require.Equal(s, coordinator.UnknownMemberID, s.heartbeat(pending))
			a := s.rejoin(pending, "a", joinV4)
			s.advanceTo(3 * time.Second)
			require.Equal(s, pending.MemberID, s.requireJoined(a).MemberID)
		},
		"a pending member ID expires after the session timeout": func(s *suite) {
			s.openWith(nil)
			pending := s.join("a", joinV4).response()
			state := coordinator.PreparingRebalance
			if s.traits.StableOnly { // as in Kafka, a group with only pending IDs is Empty
				state = coordinator.Empty
			}
			require.Equal(s, state, s.describe("g").State)
			s.advanceTo(10 * time.Second)
			require.Equal(s, coordinator.JoinResult{Code: coordinator.UnknownMemberID, MemberID: pending.MemberID}, s.rejoin(pending, "a", joinV4).response())
			require.Empty(s, s.List(s.Context(), coordinator.Filter{}))
		},
		"new members extend the initial delay": func(s *suite) {
			s.openWith(nil)
			a := s.join("a", withTimeouts(10*time.Second, 4*time.Second))
			s.advanceTo(2 * time.Second)
			b := s.join("b", withTimeouts(10*time.Second, 4*time.Second))
			// b's join would extend the delay from 3s to 6s, but the rebalance timeout caps it at
			// 4s.
			s.advanceTo(3999 * time.Millisecond)
			a.requireBlocked()
			s.advanceTo(4 * time.Second)
			require.Len(s, s.requireJoined(a).Members, 2)
			require.Empty(s, s.requireJoined(b).Members)
		},
		"members that join during the initial delay share one generation": func(s *suite) {
			s.openWith(nil)
			var all []*call[coordinator.JoinResult]
			for _, client := range []string{"x", "x", "y", "y", "z", "z"} {
				all = append(all, s.join(client))
			}
			s.advanceTo(6 * time.Second) // the later joins extend the initial delay once, by 3s
			ids := map[string]bool{}
			for _, c := range all {
				r := s.requireJoined(c)
				ids[r.MemberID] = true
				require.EqualValues(s, 1, r.Generation)
			}
			require.Len(s, ids, 6, "members with the same client ID must get distinct member IDs")
		},
		"invalid JoinGroup requests are rejected": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxProtocols, c.MaxMemberBytes = 2, 40_000 })
			// A string in the Kafka protocol has at most 32767 bytes. A generated member ID is 37 bytes
			// longer than the instance ID, so the instance ID of a new member may have at most 32730.
			long := strings.Repeat("x", 32768)
			for _, c := range []struct {
				change joinOption
				code   coordinator.Code
			}{
				{inGroup(""), coordinator.InvalidGroupID},
				{inGroup(long), coordinator.InvalidGroupID},
				{withTimeouts(5999*time.Millisecond, time.Minute), coordinator.InvalidSessionTimeout},
				{withTimeouts(30*time.Minute+1, time.Minute), coordinator.InvalidSessionTimeout},
				{withMemberID(long), coordinator.InvalidRequest},
				{withInstanceID(strings.Repeat("x", 32767-36)), coordinator.InvalidRequest},
				{withProtocols(coordinator.Protocol{Name: long}), coordinator.InvalidRequest},
				{withProtocols(coordinator.Protocol{}, coordinator.Protocol{}, coordinator.Protocol{}), coordinator.InvalidRequest},
				{withProtocols(coordinator.Protocol{Name: "p", Metadata: make([]byte, 40_000)}), coordinator.InvalidRequest},
				{func(r *coordinator.JoinRequest) { r.ProtocolType = long }, coordinator.InvalidRequest},
				{withMemberID("nobody"), coordinator.UnknownMemberID},
				{withProtocols(), coordinator.InconsistentGroupProtocol},
				{func(r *coordinator.JoinRequest) { r.ProtocolType = "" }, coordinator.InconsistentGroupProtocol},
			} {
				r := joinRequest("a", c.change)
				require.Equal(s, coordinator.JoinResult{Code: c.code, MemberID: r.MemberID}, s.sendJoin(r).response())
			}
			require.Empty(s, s.List(s.Context(), coordinator.Filter{}), "a rejected request must not create a group")
		},
		"a generated member ID fits the protocol's string limit": func(s *suite) {
			s.openWithoutDelay()
			// A dash and a UUID take 37 of the 32767 bytes, which leaves 32730, or 16365 times "é".
			truncated := s.requireJoined(s.join(strings.Repeat("é", 20_000)))
			require.Equal(s, strings.Repeat("é", 16365), truncated.MemberID[:len(truncated.MemberID)-37])
			whole := s.requireJoined(s.join("", inGroup("h"), withInstanceID(strings.Repeat("x", 32730))))
			require.Len(s, whole.MemberID, 32767)
		},
		"the protocol with the most votes wins, and the leader breaks a tie": func(s *suite) {
			s.openWith(nil)
			a, b := coordinator.Protocol{Name: "a", Metadata: []byte("ma")}, coordinator.Protocol{Name: "b", Metadata: []byte("mb")}
			// In the group "g", b is the only protocol that all members support, so it wins. A
			// member that offers only a is rejected.
			x, y, z := s.join("x", withProtocols(a, b)), s.join("y", withProtocols(b, a)), s.join("z", withProtocols(b))
			require.Equal(s, coordinator.InconsistentGroupProtocol, s.join("w", withProtocols(a)).response().Code)
			// In the group "h", a and b get one vote each, and the leader v prefers a.
			v, w := s.join("v", inGroup("h"), withProtocols(a, b)), s.join("w", inGroup("h"), withProtocols(b, a))
			s.advanceTo(6 * time.Second)
			require.Equal(s, "b", s.requireJoined(y).Protocol)
			require.Equal(s, "b", s.requireJoined(z).Protocol)
			leader := s.requireJoined(x)
			require.Equal(s, "b", leader.Protocol)
			for _, m := range leader.Members {
				require.Equal(s, "mb", string(m.Metadata))
			}
			require.Equal(s, "a", s.requireJoined(v).Protocol, "the leader's preference must break a tie")
			require.Equal(s, "a", s.requireJoined(w).Protocol)
		},
		"a new member starts a rebalance": func(s *suite) {
			a, b := s.stablePair()
			c := s.join("c")
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(b))
			a2, b2 := s.rejoin(a, "a"), s.rejoin(b, "b")
			require.Len(s, s.requireJoined(a2).Members, 3)
			require.EqualValues(s, 2, s.requireJoined(b2).Generation)
			require.EqualValues(s, 2, s.requireJoined(c).Generation)
			require.Equal(s, coordinator.IllegalGeneration, s.heartbeat(a))
		},
		"the join phase ends without members that did not rejoin": func(s *suite) {
			s.openWith(nil)
			// Form a stable group of a dynamic member, which is the leader, and a static member.
			d := s.join("d", withTimeouts(time.Minute, 20*time.Second))
			static := s.join("s", withInstanceID("s"), withTimeouts(time.Minute, 20*time.Second))
			s.advanceTo(6 * time.Second)
			leader, silent := s.requireJoined(d), s.requireJoined(static)
			follower := s.sync(silent)
			s.requireSynced(s.sync(leader))
			s.requireSynced(follower)
			// A new member starts a rebalance at 6s, and neither of the others rejoins. The join
			// phase ends after the longest rebalance timeout, 20s. The dynamic member is then
			// removed, while the static one stays in the group.
			n := s.join("n", withTimeouts(time.Minute, 10*time.Second))
			s.advanceTo(26*time.Second - 1)
			n.requireBlocked()
			s.advanceTo(26 * time.Second)
			r := s.requireJoined(n)
			require.Equal(s, r.MemberID, r.LeaderID)
			require.Len(s, r.Members, 2)
			require.Equal(s, silent.MemberID, r.Members[1].MemberID)
			require.Equal(s, "s", string(r.Members[1].Metadata), "an absent static member must keep its metadata")
			require.Equal(s, coordinator.UnknownMemberID, s.heartbeat(leader))
			require.Equal(s, coordinator.IllegalGeneration, s.heartbeat(silent))
		},
		"a join phase with only absent static members restarts": func(s *suite) {
			s.openWithoutDelay()
			// The static members r and s form generation 2. Their sessions outlast the test.
			longSession := withTimeouts(5*time.Minute, 20*time.Second)
			r := s.requireJoined(s.join("r", withInstanceID("r"), longSession))
			static := s.join("s", withInstanceID("s"), longSession)
			s.requireJoined(s.rejoin(r, "r", withInstanceID("r"), longSession))
			s.requireJoined(static)
			// r leaves, which starts a rebalance, and s does not rejoin. When the rebalance timeout
			// ends at 20s, no member has joined that could be the leader, so the join phase starts
			// again. It ends at 40s, with the new member n.
			leaving := []coordinator.Identity{{InstanceID: ptr("r")}}
			_, codes := s.Leave(s.Context(), "g", leaving)
			require.Equal(s, []coordinator.Code{coordinator.None}, codes)
			s.advanceTo(20 * time.Second)
			require.Equal(s, coordinator.PreparingRebalance, s.describe("g").State)
			n := s.join("n", longSession)
			s.advanceTo(40*time.Second - 1)
			n.requireBlocked()
			s.advanceTo(40 * time.Second)
			require.EqualValues(s, 3, s.requireJoined(n).Generation)
		},
		"an unchanged rejoin starts a rebalance only for the leader": func(s *suite) {
			a, b := s.stablePair()
			r := s.requireJoined(s.rejoin(b, "b"))
			require.EqualValues(s, 1, r.Generation)
			require.Equal(s, a.MemberID, r.LeaderID)
			require.Empty(s, r.Members)
			require.Equal(s, coordinator.None, s.heartbeat(a))
			s.rejoin(a, "a").requireBlocked() // the leader requests a new assignment
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(b))
		},
		"a rejoin with changed metadata starts a rebalance": func(s *suite) {
			a, b := s.stablePair()
			changed := s.rejoin(b, "other").requireBlocked()
			require.Equal(s, coordinator.RebalanceInProgress, s.heartbeat(a))
			leader := s.requireJoined(s.rejoin(a, "a"))
			require.EqualValues(s, 2, leader.Generation)
			require.Equal(s, "other", string(leader.Members[1].Metadata))
			require.EqualValues(s, 2, s.requireJoined(changed).Generation)
		},
		"metadata and assignments are copied from the request": func(s *suite) {
			s.openWithoutDelay()
			r := joinRequest("a")
			a := s.requireJoined(s.sendJoin(r))
			copy(r.Protocols[0].Metadata, "X") // overwriting the request must not change the group
			data := []byte("p")
			sync := coordinator.SyncRequest{Group: "g", MemberID: a.MemberID, Generation: 1, Assignments: []coordinator.Assignment{{MemberID: a.MemberID, Data: data}}}
			require.Equal(s, coordinator.None, s.Sync(s.Context(), sync).Code)
			copy(data, "X")
			m := s.describe("g").Members[0]
			require.Equal(s, []string{"a", "p"}, []string{string(m.Metadata), string(m.Assignment)})
		},
	}
}
