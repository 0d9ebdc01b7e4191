package durable_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/internal/host"
	"github.com/iggykafka/gateway/internal/groups/groupconfig"
	"github.com/iggykafka/gateway/internal/groups/share"
)

// ownConfigs gives every group the same configs.
type ownConfigs groupconfig.Values

func (o ownConfigs) GroupConfigs(string) groupconfig.Values { return groupconfig.Values(o) }

func (o ownConfigs) ConsumerTimeouts(string) (session, heartbeat time.Duration) {
	return groupconfig.ConsumerTimeouts.In(groupconfig.Values(o), coordinator.DefaultConfig())
}

// behavior is what clients see of a consumer, a share and a streams group.
type behavior struct {
	Consumers []coordinator.ConsumerHeartbeatResult
	Shares    []coordinator.ShareHeartbeatResult
	Streams   []coordinator.StreamsHeartbeatResult
	Members   []int // of all groups, in each second after the last heartbeat
	Queue     share.Config
}

// behaviorWith lets a member join each type of group every half second, and then lets their sessions expire.
func behaviorWith(t *testing.T, configs groupconfig.Values) (b behavior) {
	synctest.Test(t, func(t *testing.T) {
		c := open(t, coordinator.DefaultConfig(), &coordinatortest.Ledger{}, host.WithGroupSettings(ownConfigs(configs)))
		for _, member := range "abcdefghijklmn" {
			consumer, queue, streams := consumerRequest(string(member), 0, 4), shareRequest(string(member), 0), streamsRequest(string(member), 0)
			queue.Group, streams.Group = "queue", "streams"
			b.Consumers = append(b.Consumers, c.ConsumerHeartbeat(t.Context(), consumer))
			b.Shares = append(b.Shares, c.ShareHeartbeat(t.Context(), queue))
			b.Streams = append(b.Streams, c.StreamsHeartbeat(t.Context(), streams))
			time.Sleep(time.Second / 2)
		}
		for range 60 {
			time.Sleep(time.Second)
			synctest.Wait()
			b.Members = append(b.Members, c.Count().Members)
		}
	})
	b.Queue = share.ConfigOf(configs)
	return b
}

func TestSettingAShownDefaultChangesNothing(t *testing.T) {
	t.Parallel()
	cfg, want := coordinator.DefaultConfig(), behaviorWith(t, nil)
	require.NotEqual(t, want, behaviorWith(t, groupconfig.Values{"streams.session.timeout.ms": "50000"}), "another value shows")
	for _, d := range groupconfig.Definitions(cfg) {
		shown := groupconfig.Values{d.Name: d.Default}
		require.NoError(t, groupconfig.Validate(shown, cfg), d.Name)
		require.Equal(t, want, behaviorWith(t, shown), d.Name)
	}
}
