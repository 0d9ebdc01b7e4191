package wire

import (
	"io"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/guard"
)

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // a pool keeps its buffers through one collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

func TestArrivingFrameHoldsWhatItIsCharged(t *testing.T) {
	const size = 8 << 20
	frame := framed(make([]byte, size))
	received, sender := io.Pipe()
	defer sender.Close()
	before := liveHeap()
	done := make(chan error, 1)
	go func() {
		_, err := next(NewReader(received, new(Pool), size), new(guard.Lease))
		done <- err
	}()
	_, err := sender.Write(frame[:size])
	require.NoError(t, err)
	require.Less(t, liveHeap()-before, 1.2*size)
	_, err = sender.Write(frame[size:])
	require.NoError(t, err)
	require.NoError(t, <-done)
}
