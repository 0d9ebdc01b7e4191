package durable_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
)

// slowLedger takes a millisecond for each save and counts the saves.
type slowLedger struct {
	coordinatortest.Ledger
	saves atomic.Int64
}

func (l *slowLedger) SaveGroup(ctx context.Context, group string, state []byte) error {
	l.saves.Add(1)
	time.Sleep(time.Millisecond)
	return l.Ledger.SaveGroup(ctx, group, state)
}

func startOn(t *testing.T, ledger coordinator.Ledger) *durable.Coordinator {
	c := durable.New(quick(), ledger, zap.NewNop())
	require.NoError(t, c.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, c.Stop(context.Background())) })
	return c
}

// consumerRequest is a heartbeat with all fields, for a topic "t".
func consumerRequest(member string, epoch, partitions int32, owned ...int32) coordinator.ConsumerHeartbeatRequest {
	r := coordinator.ConsumerHeartbeatRequest{
		Group: "g", MemberID: member, Epoch: epoch, Topics: []string{"t"}, RebalanceTimeout: time.Minute, Owned: []coordinator.TopicPartitions{},
		Catalog: &coordinator.Catalog{Version: 1, Topics: []coordinator.Topic{{Name: "t", ID: uuid.UUID{1}, Partitions: partitions}}},
	}
	if owned != nil {
		r.Owned = append(r.Owned, coordinator.TopicPartitions{ID: uuid.UUID{1}, Partitions: owned})
	}
	return r
}

func TestConsumerResponseFollowsItsSave(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := &slowLedger{}
		c := startOn(t, ledger)
		joined := c.ConsumerHeartbeat(t.Context(), consumerRequest("a", 0, 2))
		require.Equal(t, []int32{0, 1}, joined.Assignment[0].Partitions)

		// Another gateway takes over with what is stored at this moment.
		stored := &coordinatortest.Ledger{}
		stored.SetState("g", ledger.State("g"))
		require.Equal(t, joined, startOn(t, stored).ConsumerHeartbeat(t.Context(), consumerRequest("a", joined.Epoch, 2, 0, 1)))

		for range 10 {
			require.Equal(t, joined, c.ConsumerHeartbeat(t.Context(), consumerRequest("a", joined.Epoch, 2, 0, 1)))
		}
		require.EqualValues(t, 1, ledger.saves.Load(), "an ordinary heartbeat saves nothing")
	})
}

func TestConsumerSaveFails(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := &slowLedger{}
		c := startOn(t, ledger)
		a := c.ConsumerHeartbeat(t.Context(), consumerRequest("a", 0, 1))
		ledger.Fail(errors.New("disk full"))
		for range 3 {
			require.Equal(t, coordinator.CoordinatorNotAvailable, c.ConsumerHeartbeat(t.Context(), consumerRequest("b", 0, 1)).Code)
			require.Equal(t, coordinator.CoordinatorNotAvailable, c.ConsumerHeartbeat(t.Context(), consumerRequest("a", a.Epoch, 1, 0)).Code)
		}
		require.Equal(t, coordinator.None, c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{
			Group: "g", MemberID: "a", Generation: a.Epoch, Commit: &coordinator.Commit{Partitions: []coordinator.Partition{{Topic: uuid.UUID{1}}}},
		}))
		ledger.Fail(nil)
		again := c.ConsumerHeartbeat(t.Context(), consumerRequest("a", a.Epoch, 1, 0))
		require.Equal(t, a.Epoch+1, again.Epoch, "the member was not fenced")
		require.Equal(t, a.Assignment, again.Assignment)

		// A change that no request waits for is retried too.
		ledger.Fail(errors.New("disk full"))
		time.Sleep(time.Minute)
		ledger.Fail(nil)
		time.Sleep(2 * time.Minute)
		want := []coordinator.Listing{{Group: "g", ProtocolType: "consumer", State: coordinator.Empty, Type: coordinator.TypeConsumer}}
		require.Equal(t, want, startOn(t, &ledger.Ledger).List(t.Context(), coordinator.Filter{}))
		require.Equal(t, coordinator.None, c.Remove(t.Context(), "g"))
		require.Nil(t, ledger.State("g"))
		require.Zero(t, c.Count().Bytes)
	})
}

func TestConsumerJoinsShareSaves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := &slowLedger{}
		c := startOn(t, ledger)
		var members sync.WaitGroup
		for i := range 500 {
			time.Sleep(700 * time.Microsecond)
			members.Go(func() {
				assert.Equal(t, coordinator.None, c.ConsumerHeartbeat(t.Context(), consumerRequest(fmt.Sprint(i), 0, 10_000)).Code)
			})
		}
		members.Wait()
		require.Less(t, ledger.saves.Load(), int64(50))
		require.Equal(t, 500, startOn(t, &ledger.Ledger).Count().Members)
	})
}
