package coordinatortest

import (
	"context"
	"errors"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// Each rule is a subtest of Conform, and uses the helpers in conform.go. Time is virtual:
// s.advanceTo(d) moves it to d after the start. s.join and s.sync send a request for the group "g"
// in the background, and s.stablePair sets up a stable group of two members, at 6s. By default,
// sessions last 10s and the initial rebalance delay is 3s. s.traits describes the coordinator under
// test: with StableOnly, it reports the protocol and metadata only for a stable group.
//
// The first argument of s.join, and the second of s.rejoin, is the client ID, which also serves as
// the member's metadata. The option joinV4 makes the request a JoinGroup v4. response returns the
// result of a request, and requireBlocked requires that it is still waiting. The members of
// s.stablePair have the client IDs "a" and "b", and the assignments "pa" and "pb".

// readRules covers DescribeGroups and ListGroups.
func readRules() rules {
	return rules{
		"DescribeGroups reports each state of a group": func(s *suite) {
			s.openWith(nil)
			sent := s.join("a", joinV4, withInstanceID("i"))
			require.Equal(s, coordinator.Description{Group: "none", State: coordinator.Dead}, s.describe("none"))
			d := s.describe("g")
			id := d.Members[0].MemberID
			want := coordinator.Description{
				Group: "g", State: coordinator.PreparingRebalance, ProtocolType: "consumer",
				Members: []coordinator.MemberDescription{{MemberID: id, InstanceID: ptr("i"), ClientID: s.reportedClientID("a")}},
			}
			require.Equal(s, want, d)
			s.advanceTo(3 * time.Second)
			a := s.requireJoined(sent)
			expectProtocol := func() { want.Protocol, want.Members[0].Metadata = "range", []byte("a") }
			hideUnlessStable := func() { // as Kafka does
				if s.traits.StableOnly {
					want.Protocol, want.Members[0].Metadata = "", nil
				}
			}
			expectProtocol()
			hideUnlessStable()
			want.State = coordinator.CompletingRebalance
			require.Equal(s, want, s.describe("g"))
			s.requireSynced(s.sync(a, a.MemberID, "p")) // the leader gives itself the assignment "p"
			expectProtocol()
			want.State, want.Members[0].Assignment = coordinator.Stable, []byte("p")
			require.Equal(s, want, s.describe("g"))
			s.rejoin(a, "a").response() // the leader's rejoin starts a new generation
			hideUnlessStable()
			want.State, want.Members[0].Assignment = coordinator.CompletingRebalance, nil
			require.Equal(s, want, s.describe("g"))
		},
		"assignments are still reported during a rebalance": func(s *suite) {
			s.stablePair()
			s.join("c")
			d := s.describe("g")
			require.Equal(s, coordinator.PreparingRebalance, d.State)
			if s.traits.StableOnly {
				require.Empty(s, d.Protocol)
			} else {
				require.Equal(s, "range", d.Protocol)
			}
			require.Equal(s, []string{"pa", "pb", ""}, []string{string(d.Members[0].Assignment), string(d.Members[1].Assignment), string(d.Members[2].Assignment)})
		},
		"client IDs and hosts are reported if RetainClientIdentity is on": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.RetainClientIdentity = coordinator.On })
			s.join("a", func(r *coordinator.JoinRequest) { r.ClientHost = "/10.0.0.7" })
			m := s.describe("g").Members[0]
			require.Equal(s, []string{"a", "/10.0.0.7"}, []string{m.ClientID, m.ClientHost})
		},
		"client IDs and hosts are omitted if RetainClientIdentity is off": func(s *suite) {
			s.openWith(func(c *coordinator.Config) { c.RetainClientIdentity = coordinator.Off })
			s.join("a", func(r *coordinator.JoinRequest) { r.ClientHost = "/10.0.0.7" })
			m := s.describe("g").Members[0]
			require.Equal(s, []string{"", ""}, []string{m.ClientID, m.ClientHost})
		},
		"sessions expire by timer, or else on Describe but not on List": func(s *suite) {
			s.stablePair()
			s.advanceTo(16 * time.Second)
			if s.traits.OnTime { // timers expire sessions
				listed := s.List(s.Context(), coordinator.Filter{})
				if s.traits.Keeps {
					require.Equal(s, []coordinator.Listing{{Group: "g", ProtocolType: "consumer", State: coordinator.Empty}}, listed)
				} else {
					require.Empty(s, listed)
				}
				return
			}
			// Describe applies timeouts, and List does not.
			require.Equal(s, []coordinator.Listing{{Group: "g", ProtocolType: "consumer", State: coordinator.Stable}}, s.List(s.Context(), coordinator.Filter{}))
			d, err := s.Describe(s.Context(), []string{"g", "g", "g"}, unlimitedSize)
			require.NoError(s, err)
			require.Equal(s, []coordinator.Description{{Group: "g", State: coordinator.Dead}}, d)
			require.Empty(s, s.List(s.Context(), coordinator.Filter{}))
		},
		"each distinct group is described once, in request order": func(s *suite) {
			s.openWithoutDelay()
			s.join("a", inGroup("b"))
			d, err := s.Describe(s.Context(), []string{"c", "b", "", "c", "a", "b"}, unlimitedSize)
			require.NoError(s, err)
			var got []string
			for _, g := range d {
				got = append(got, g.Group+":"+string(g.State))
			}
			require.Equal(s, []string{"c:Dead", "b:CompletingRebalance", ":Dead", "a:Dead"}, got)
			d, err = s.Describe(s.Context(), nil, unlimitedSize)
			require.NoError(s, err)
			require.Empty(s, d)
		},
		"the response size is checked first": func(s *suite) {
			a, b := s.stablePair()
			var measured []coordinator.Lengths
			var reserved []int64
			// Describe calls Price for the size of each group, compares the total with Limit, and passes it
			// to Reserve to reserve memory.
			budget := coordinator.DescribeBudget{
				Limit:   20,
				Price:   func(l coordinator.Lengths) int64 { measured = append(measured, l); return 10 },
				Reserve: func(_ context.Context, sum int64) error { reserved = append(reserved, sum); return nil },
			}
			_, err := s.Describe(s.Context(), []string{"g", "none", "g"}, budget)
			require.NoError(s, err)
			require.Equal(s, []int64{20}, reserved, "Reserve must be called once, with the total size")
			want := coordinator.Lengths{Group: "g", State: coordinator.Stable, ProtocolType: "consumer", Protocol: "range", Members: 2}
			for _, m := range []coordinator.JoinResult{a, b} {
				// Add(n, 1) counts one value of n bytes. The client ID and the metadata are "a" or "b",
				// and the assignment is "pa" or "pb".
				want.MemberIDs.Add(len(m.MemberID), 1)
				want.InstanceIDs.Add(-1, 1) // one null value
				want.ClientIDs.Add(len(s.reportedClientID("a")), 1)
				want.ClientHosts.Add(0, 1)
				want.Metadata.Add(1, 1)
				want.Assignments.Add(2, 1)
			}
			require.Equal(s, want, measured[0])
			require.Equal(s, coordinator.Lengths{Group: "none", State: coordinator.Dead}, measured[1])
			budget.Limit = 19
			d, err := s.Describe(s.Context(), []string{"g", "none", "g"}, budget)
			require.ErrorIs(s, err, coordinator.ErrTooLarge)
			require.Empty(s, d)
			require.Len(s, reserved, 1, "Reserve must not be called for a response that is too large")
			errFull := errors.New("full")
			budget.Limit, budget.Reserve = 20, func(context.Context, int64) error { return errFull }
			_, err = s.Describe(s.Context(), []string{"g", "none"}, budget)
			require.Equal(s, errFull, err)
		},
		"the size limit also applies to a group that grows after it is measured": func(s *suite) {
			s.openWith(nil)
			// Each member has the size 1. Reserve runs after the group has been measured, and adds a
			// second member, which takes the group over the limit.
			first := s.join("a")
			budget := coordinator.DescribeBudget{
				Limit: 1,
				Price: func(l coordinator.Lengths) int64 { return int64(l.Members) },
				Reserve: func(context.Context, int64) error {
					s.join("b")
					return nil
				},
			}
			_, err := s.Describe(s.Context(), []string{"g"}, budget)
			require.ErrorIs(s, err, coordinator.ErrTooLarge)
			first.requireBlocked()
		},
		"lists are sorted and filtered": func(s *suite) {
			s.openWith(nil)
			first := s.join("a", inGroup("b"))
			s.advanceTo(3 * time.Second)
			s.requireJoined(first)
			s.join("a", inGroup("c"))
			s.join("a", inGroup("a"), func(r *coordinator.JoinRequest) { r.ProtocolType = "connect" })
			all := []coordinator.Listing{
				{Group: "a", ProtocolType: "connect", State: coordinator.PreparingRebalance},
				{Group: "b", ProtocolType: "consumer", State: coordinator.CompletingRebalance},
				{Group: "c", ProtocolType: "consumer", State: coordinator.PreparingRebalance},
			}
			for _, c := range []struct {
				states, types []string
				want          []coordinator.Listing
			}{
				{nil, nil, all},
				{[]string{"preparingREBALANCE", " CompletingRebalance\t"}, []string{" Classic "}, all},
				{[]string{"CompletingRebalance", "Empty"}, nil, all[1:2]},
				{[]string{"Stable", "Dead", ""}, nil, nil},
				{nil, []string{"consumer"}, nil},
				{[]string{"CompletingRebalance"}, []string{"consumer"}, nil},
			} {
				got := s.List(s.Context(), coordinator.Filter{States: c.states, Types: c.types})
				require.ElementsMatch(s, c.want, got)
				require.True(s, len(c.want) == 0 || c.want[0] == got[0], "groups must be sorted by ID")
			}
		},
	}
}
