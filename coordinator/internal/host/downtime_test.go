package host

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
)

// pausable returns a running host, and a function that lets time pass while the host does not serve.
func pausable(t *testing.T) (c *Host, pause func(time.Duration)) {
	var total atomic.Int64
	c = New(quick(), WithPersistence(nowhere), WithDowntime(func() time.Duration { return time.Duration(total.Load()) }))
	c.Run()
	t.Cleanup(func() { c.Close(t.Context()) })
	return c, func(d time.Duration) {
		for range d / time.Second {
			total.Add(int64(time.Second))
			time.Sleep(time.Second)
		}
	}
}

func TestDowntimeDoesNotCountAgainstSessions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, pause := pausable(t)
		pause(time.Hour) // before the groups exist
		stable(t, c, "classic")
		joined := c.ConsumerHeartbeat(t.Context(), coordinator.ConsumerHeartbeatRequest{
			Group: "consumer", RebalanceTimeout: time.Minute, Topics: []string{"t"}, Owned: []coordinator.TopicPartitions{},
		})
		require.Equal(t, coordinator.None, joined.Code)

		time.Sleep(5 * time.Second)
		pause(10 * time.Minute)
		time.Sleep(4 * time.Second)
		require.Equal(t, 2, c.Count().Members)
		time.Sleep(2 * time.Second)
		require.Zero(t, c.CountMembers("classic"), "the rest of its 10 s has passed")
		require.Equal(t, 1, c.CountMembers("consumer"))
		time.Sleep(time.Minute)
		require.Zero(t, c.Count().Members)
	})
}

func TestDowntimeDoesNotCountAgainstRebalances(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, pause := pausable(t)
		first, second := stable(t, c, "g"), make(chan coordinator.JoinResult, 1)
		go func() { second <- c.Join(t.Context(), newcomer("g", "second")) }()
		synctest.Wait()
		pause(10 * time.Minute)
		require.Empty(t, second, "the rebalance still waits for the first member")

		again := newcomer("g", "consumer")
		again.MemberID = first.MemberID
		rejoined := c.Join(t.Context(), again)
		require.Equal(t, coordinator.None, rejoined.Code)
		require.Equal(t, rejoined.Generation, (<-second).Generation)
		require.Equal(t, 2, c.CountMembers("g"))
	})
}
