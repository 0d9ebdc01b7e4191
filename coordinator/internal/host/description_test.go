package host

import (
	"reflect"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// stableGroup is a stable group with one static member. Its description is cached.
type stableGroup struct {
	*Host
	t      *testing.T
	clock  *manualClock
	join   coordinator.JoinRequest
	member string
}

func newStableGroup(t *testing.T) stableGroup {
	g := stableGroup{t: t, clock: &manualClock{now: time.Unix(0, 0), alarms: map[int]alarm{}}, join: newcomer("g", "client")}
	g.Host, g.join.InstanceID = New(quick(), WithClock(g.clock)), new("instance")
	g.member = g.Join(t.Context(), g.join).MemberID
	assignments := []coordinator.Assignment{{MemberID: g.member, Data: []byte("partitions")}}
	g.Sync(t.Context(), coordinator.SyncRequest{Group: "g", MemberID: g.member, Generation: 1, Assignments: assignments})
	require.Equal(t, coordinator.Stable, g.describe().State)
	require.NotNil(t, g.groups["g"].cached.Load())
	return g
}

func (g stableGroup) describe() coordinator.Description {
	found, err := g.Describe(g.t.Context(), []string{"g"}, coordinator.DescribeBudget{Price: func(coordinator.Lengths) int64 { return 0 }})
	require.NoError(g.t, err)
	return found[0]
}

func TestCachedDescription(t *testing.T) {
	t.Parallel()
	t.Run("outlives heartbeats, but not the session", func(t *testing.T) {
		g := newStableGroup(t)
		for range 3 {
			g.clock.move(g.join.SessionTimeout - 1)
			require.Equal(t, coordinator.Stable, g.describe().State)
			require.Equal(t, coordinator.None, g.Heartbeat(t.Context(), coordinator.HeartbeatRequest{Group: "g", MemberID: g.member, Generation: 1}))
			require.NotNil(t, g.groups["g"].cached.Load())
		}
		g.clock.move(g.join.SessionTimeout)
		require.Equal(t, coordinator.Dead, g.describe().State)
	})
	t.Run("shows a replaced static member", func(t *testing.T) {
		g := newStableGroup(t)
		replacement := g.Join(t.Context(), g.join).MemberID
		require.NotEqual(t, g.member, replacement)
		d := g.describe()
		require.Equal(t, coordinator.Stable, d.State)
		require.Equal(t, replacement, d.Members[0].MemberID)
	})
	t.Run("shows that a member has left", func(t *testing.T) {
		g := newStableGroup(t)
		pending := newcomer("g", "other") // keeps the entry alive
		pending.RequireMemberID = true
		g.Join(t.Context(), pending)
		require.Len(t, g.describe().Members, 1)
		g.Leave(t.Context(), "g", []coordinator.Identity{{MemberID: g.member}})
		require.Empty(t, g.describe().Members)
	})
	// The memory budget does not count the cache, so a client must not be able to enlarge it.
	t.Run("has a fixed size for each member", func(t *testing.T) {
		require.LessOrEqual(t, int(reflect.TypeFor[cachedDescription]().Size()), 400)
		require.LessOrEqual(t, int(reflect.TypeFor[coordinator.MemberDescription]().Size()), 110)
		e := newStableGroup(t).groups["g"]
		cached, member := e.cached.Load().description.Members[0], classicOf(e.machine).Describe().Members[0]
		require.Same(t, &member.Metadata[0], &cached.Metadata[0])
		require.Same(t, &member.Assignment[0], &cached.Assignment[0])
	})
	t.Run("does not retain replaced metadata", func(t *testing.T) {
		g := newStableGroup(t)
		g.join.Protocols = []coordinator.Protocol{{Name: "range", Metadata: []byte("others")}} // of the same size
		require.Equal(t, coordinator.None, g.Join(t.Context(), g.join).Code)
		require.Nil(t, g.groups["g"].cached.Load())
	})
	t.Run("is not changed by a caller", func(t *testing.T) {
		g := newStableGroup(t)
		g.describe().Members[0].MemberID = "redacted"
		require.Equal(t, g.member, g.describe().Members[0].MemberID)
	})
}
