package admin

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
)

// steppedClock advances only on request, and has no timers.
type steppedClock struct{ seconds atomic.Int64 }

func (c *steppedClock) Now() time.Time { return time.Unix(1e9+c.seconds.Load(), 0) }

func (*steppedClock) AfterFunc(time.Duration, func()) func() bool { return func() bool { return true } }

func TestGroupsWithoutLiveSessionsAreNotShown(t *testing.T) {
	t.Parallel()
	cfg, clock := coordinator.DefaultConfig(), new(steppedClock)
	cfg.InitialRebalanceDelay = 0
	c := memory.New(cfg, memory.WithClock(clock))
	var url string
	gatewaytest.Start(t, gatewaytest.Admin(&url), gatewaytest.Coordinator(c))

	ctx, none := t.Context(), []coordinator.Tasks{}
	for group, session := range map[string]time.Duration{"gone-classic": time.Minute, "alive": 10 * time.Minute} {
		joined := c.Join(ctx, coordinator.JoinRequest{
			Group: group, SessionTimeout: session, RebalanceTimeout: time.Minute, ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range"}},
		})
		c.Sync(ctx, coordinator.SyncRequest{Group: group, MemberID: joined.MemberID, Generation: joined.Generation})
	}
	for _, member := range []string{"a", "b"} {
		c.ShareHeartbeat(ctx, coordinator.ShareHeartbeatRequest{Group: "gone-share", MemberID: member, Topics: []string{"t"}})
		c.ConsumerHeartbeat(ctx, coordinator.ConsumerHeartbeatRequest{Group: "gone-consumer", MemberID: "a", Topics: []string{"t"}, Owned: []coordinator.TopicPartitions{}})
		c.StreamsHeartbeat(ctx, coordinator.StreamsHeartbeatRequest{
			Group: "gone-streams", MemberID: "a", RebalanceTimeout: time.Minute, Owned: &coordinator.TaskAssignment{Active: none, Standby: none, Warmup: none},
			Topology: &coordinator.Topology{Subtopologies: []coordinator.Subtopology{{ID: "0", Sources: []string{"t"}}}}, Catalog: &coordinator.Catalog{Version: 1},
		})
		clock.seconds.Add(10)
	}
	listed := c.List(ctx, coordinator.Filter{})
	require.Len(t, listed, 5)
	shown := func() (states map[string]float64, members float64) {
		families := scrape(t, url)
		states = map[string]float64{}
		for _, m := range families["kafka_gateway_groups"].GetMetric() {
			if n := m.GetGauge().GetValue(); n != 0 {
				states[m.GetLabel()[0].GetValue()] = n
			}
		}
		return states, families["kafka_gateway_group_members"].GetMetric()[0].GetGauge().GetValue()
	}
	console := func(path string) string {
		response, err := http.Get(url + "/console/" + path)
		require.NoError(t, err)
		defer response.Body.Close()
		page, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(page)
	}

	clock.seconds.Store(50) // one of the share group's two sessions has run out
	states, members := shown()
	require.Equal(t, map[string]float64{"Stable": 4, "NotReady": 1}, states)
	require.EqualValues(t, 6, members)

	clock.seconds.Store(120)
	states, members = shown()
	require.Equal(t, map[string]float64{"Stable": 1}, states)
	require.EqualValues(t, 1, members)
	require.Contains(t, console(""), "<strong>1</strong> <span>group</span>")
	require.Contains(t, console("groups"), "name=alive")
	require.NotContains(t, console("groups"), "gone-")
	require.Equal(t, listed, c.List(ctx, coordinator.Filter{}), "observing expires nothing")
}
