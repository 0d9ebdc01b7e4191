package memory_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/assignor"
	"github.com/iggykafka/gateway/coordinator/memory"
)

// evenOnly leaves the odd partitions unassigned.
type evenOnly struct{}

func (evenOnly) Name() string { return "even" }

func (evenOnly) Assign(g assignor.Group) error {
	for p := 0; p < len(g.Topics[0].Owners); p += 2 {
		g.Topics[0].Owners[p] = 0
	}
	return nil
}

type shortSessions struct{}

func (shortSessions) ConsumerTimeouts(string) (session, heartbeat time.Duration) {
	return 3 * time.Second, time.Second
}

func TestPlugins(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := coordinator.DefaultConfig()
		cfg.ConsumerAssignor = "even"
		var c coordinator.Coordinator
		build := func(plugins ...fx.Option) error {
			return fx.New(fx.NopLogger, memory.Module, fx.Supply(cfg), fx.Populate(&c), fx.Options(plugins...)).Err()
		}
		require.ErrorContains(t, build(), `groups.consumer_assignor: "even" is not one of range, uniform`)
		require.ErrorContains(t, build(assignor.Provide(assignor.Range{})), `two consumer group assignors are named "range"`)
		require.NoError(t, build(assignor.Provide(evenOnly{}), fx.Provide(func() coordinator.GroupSettings { return shortSessions{} })))

		groups, _ := coordinator.As[coordinator.ConsumerGroups](c)
		r := coordinator.ConsumerHeartbeatRequest{
			Group: "g", MemberID: "a", Topics: []string{"t"}, Owned: []coordinator.TopicPartitions{},
			Catalog: &coordinator.Catalog{Version: 1, Topics: []coordinator.Topic{{Name: "t", ID: uuid.UUID{1}, Partitions: 4}}},
		}
		joined := groups.ConsumerHeartbeat(t.Context(), r)
		require.Equal(t, []int32{0, 2}, joined.Assignment[0].Partitions)
		require.Equal(t, time.Second, joined.HeartbeatInterval)
		time.Sleep(3 * time.Second)
		r.Epoch = joined.Epoch
		require.Equal(t, coordinator.UnknownMemberID, groups.ConsumerHeartbeat(t.Context(), r).Code)
	})
}
