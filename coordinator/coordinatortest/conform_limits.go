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
// The first argument of s.join, and the second of s.rejoin, is the client ID, which also serves as
// the member's metadata. With the option joinV4, a new dynamic member first gets MEMBER_ID_REQUIRED
// and a "pending" member ID, with which it must join again. response returns the result of a
// request, and requireBlocked requires that it is still waiting. s.traits.Keeps is set if the
// coordinator under test keeps a group after its last member has gone.

// limitRules covers the per-group and global limits. Before a global limit fails a request with
// CoordinatorNotAvailable, the coordinator must remove the expired members of all groups.
func limitRules() rules {
	return rules{
		"MaxMembers limits the members of a group": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxMembers = 2 })
			s.join("a")
			static := s.join("s", withInstanceID("s"))
			require.Equal(s, coordinator.GroupMaxSizeReached, s.join("c").response().Code)
			require.Equal(s, coordinator.GroupMaxSizeReached, s.join("c", joinV4).response().Code)
			s.join("s", withInstanceID("s")).requireBlocked() // replaces the static member, so it fits
			require.Equal(s, coordinator.FencedInstanceID, static.response().Code)
		},
		"pending ids count as members": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxMembers = 2 })
			pending := s.join("a", joinV4).response()
			s.join("b", joinV4).response()
			require.Equal(s, coordinator.GroupMaxSizeReached, s.join("c", joinV4).response().Code)
			// The group is full, but a's pending ID already counts, so a may join with it.
			s.rejoin(pending, "a", joinV4).requireBlocked()
			s.advanceTo(10 * time.Second)
			require.Equal(s, coordinator.MemberIDRequired, s.join("c", joinV4).response().Code, "b's pending ID must have expired")
		},
		"MaxGroups limits the number of groups": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxGroups, c.InitialRebalanceDelay = 2, 0 })
			s.requireJoined(s.join("a", inGroup("a")))
			s.advanceTo(time.Second)
			s.requireJoined(s.join("a", inGroup("b")))
			require.Equal(s, coordinator.JoinResult{Code: coordinator.CoordinatorNotAvailable}, s.join("a", inGroup("c")).response())
			// The limit does not affect an existing group, or the error for an unknown member ID.
			s.join("b", inGroup("b")).requireBlocked()
			require.Equal(s, coordinator.UnknownMemberID, s.join("a", inGroup("c"), withMemberID("x")).response().Code)
			s.advanceTo(10 * time.Second) // the member of the group "a" expires
			if s.traits.Keeps {           // the group outlives its members, and may still count
				require.Equal(s, coordinator.None, s.Remove(s.Context(), "a"))
			}
			s.requireJoined(s.join("a", inGroup("c")))
			require.Equal(s, coordinator.Dead, s.describe("a").State)
		},
		"MaxTotalMembers limits the members of all groups": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxTotalMembers, c.InitialRebalanceDelay = 2, 0 })
			a := s.requireJoined(s.join("a", inGroup("a")))
			s.advanceTo(time.Second)
			s.requireJoined(s.join("b", inGroup("b")))
			require.Equal(s, coordinator.CoordinatorNotAvailable, s.join("c", inGroup("c")).response().Code)
			require.Equal(s, coordinator.CoordinatorNotAvailable, s.join("c", inGroup("a")).response().Code)
			require.Len(s, s.List(s.Context(), coordinator.Filter{}), 2)
			// An existing member may rejoin at the limit, even with new metadata. By 12s, the sessions
			// of both members have expired, which makes room for c.
			s.requireJoined(s.rejoin(a, "changed", inGroup("a")))
			s.advanceTo(12 * time.Second)
			s.requireJoined(s.join("c", inGroup("c")))
		},
		"MemoryBudget limits the memory of all groups": func(s *suite) {
			big := withProtocols(coordinator.Protocol{Name: "p", Metadata: make([]byte, 100_000)})
			small := withProtocols(coordinator.Protocol{Name: "p"})
			s.openWith(func(c *coordinator.Config) { c.MemoryBudget, c.InitialRebalanceDelay = 250_000, 0 })
			a := s.requireJoined(s.join("a", inGroup("a"), big))
			s.advanceTo(time.Second)
			b := s.requireJoined(s.join("b", inGroup("b"), big))
			require.Equal(s, coordinator.CoordinatorNotAvailable, s.join("c", inGroup("c"), big).response().Code)
			s.requireJoined(s.rejoin(b, "b", inGroup("b"), big)) // needs no additional memory
			sync := coordinator.SyncRequest{Group: "a", MemberID: a.MemberID, Generation: 1, Assignments: []coordinator.Assignment{{MemberID: a.MemberID, Data: make([]byte, 60_000)}}}
			require.Equal(s, coordinator.CoordinatorNotAvailable, s.Sync(s.Context(), sync).Code)
			s.requireJoined(s.rejoin(b, "b", inGroup("b"), small))
			require.Equal(s, coordinator.None, s.Sync(s.Context(), sync).Code, "the assignment must fit once b uses less memory")
		},
		"expired members of other groups are removed to free capacity": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.MaxTotalMembers, c.InitialRebalanceDelay = 100, 0 })
			// Reach the limit with 100 groups, named "a", "b" and so on, of one member each. Those
			// members expire at 10s, so a later join to the default group "g" must succeed.
			for i := range 100 {
				s.requireJoined(s.join("a", inGroup(string(rune('a'+i)))))
			}
			s.advanceTo(10 * time.Second)
			if s.listsExpiredGroups() {
				require.Len(s, s.List(s.Context(), coordinator.Filter{}), 100)
			}
			s.requireJoined(s.join("b"))
			if s.traits.Keeps { // groups outlive their members, and "g" is one of the 100
				require.Len(s, s.listedGroups(), 100, "the join must reuse the empty group g")
			} else {
				require.Equal(s, []string{"g"}, s.listedGroups())
			}
		},
		"MaxRosterBytes limits the member list that the leader receives": func(s *suite) {
			// The member ID takes 38 of the 100 bytes, which leaves 62 for metadata.
			s.openWith(func(c *coordinator.Config) { c.MaxRosterBytes, c.InitialRebalanceDelay = 100, 0 })
			require.Equal(s, coordinator.GroupMaxSizeReached, s.join("a", withProtocols(coordinator.Protocol{Name: "p", Metadata: make([]byte, 100)})).response().Code)
			a := s.requireJoined(s.join("a", withProtocols(coordinator.Protocol{Name: "p", Metadata: make([]byte, 50)})))
			require.Equal(s, coordinator.GroupMaxSizeReached, s.rejoin(a, "a", withProtocols(coordinator.Protocol{Name: "p", Metadata: make([]byte, 70)})).response().Code)
			s.requireJoined(s.rejoin(a, "a", withProtocols(coordinator.Protocol{Name: "p", Metadata: make([]byte, 60)})))
		},
	}
}
