package cluster

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestThrottlingTimesOutOnlyWithoutAnyRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{Options: Options{Name: "source", Timeout: time.Minute}, served: new(atomic.Int64)}
		var outage Outage
		for range 10 {
			c.served.Store(time.Now().UnixNano()) // by a clone
			time.Sleep(20 * time.Second)
			require.NoError(t, c.Tolerate(&outage, ErrThrottled))
			require.NoError(t, outage.Lasting())
		}
		time.Sleep(time.Minute)
		require.NoError(t, c.Tolerate(&outage, ErrThrottled))
		require.ErrorIs(t, outage.Lasting(), ErrThrottled)
		time.Sleep(time.Minute)
		require.ErrorContains(t, c.Tolerate(&outage, ErrThrottled), "consumer_byte_rate")
	})
}
