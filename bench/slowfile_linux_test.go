package main

import (
	"encoding/binary"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestSlowFileKeepsItsLimits(t *testing.T) {
	f, now := slowFile{operations: 2000, rate: 100e6, delay: time.Millisecond}, time.Now()
	after := func(operations int, bytes int64) (took time.Duration) {
		now = now.Add(time.Hour) // idle time earns no burst
		for range operations {
			took = f.schedule(now, bytes).Sub(now)
		}
		return took
	}
	require.Equal(t, time.Millisecond, after(1, 4096))
	require.Equal(t, time.Second+time.Millisecond, after(2001, 4096))
	require.Equal(t, time.Second, after(400, 250_000))
}

func TestFUSEResponsesHaveTheKernelsSizes(t *testing.T) {
	require.Equal(t, 64, binary.Size(fuseInitOut{}))
	require.Equal(t, 104, binary.Size(fuseAttrOut{}))
}
