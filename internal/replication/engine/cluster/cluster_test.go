package cluster

import (
	"io"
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
			require.NoError(t, c.TolerateUntilTimeout(&outage, ErrThrottled))
			require.NoError(t, outage.LastingError(time.Now()))
		}
		time.Sleep(time.Minute)
		require.NoError(t, c.TolerateUntilTimeout(&outage, ErrThrottled))
		require.ErrorIs(t, outage.LastingError(time.Now()), ErrThrottled)
		time.Sleep(time.Minute)
		require.ErrorContains(t, c.TolerateUntilTimeout(&outage, ErrThrottled), "consumer_byte_rate")
	})
}

func TestBrokerIsSilentOnlyAfterATimeout(t *testing.T) {
	b, longAgo := newBrokers(), time.Now().Add(-time.Hour)
	b.setKnown([]int32{1, 2, 3, 4})
	b.note(1, longAgo, io.EOF)
	b.note(2, longAgo, nil) // a slow link
	b.note(3, time.Now().Add(time.Hour), io.EOF)
	require.Equal(t, map[int32]error{1: io.EOF}, b.silent)
	for _, first := range []bool{true, false} {
		probe, err := b.silence(1)
		require.Equal(t, first, probe, "one probe at a time")
		require.Equal(t, io.EOF, err)
	}
	b.note(1, longAgo, nil)
	require.Empty(t, b.silent)
}
