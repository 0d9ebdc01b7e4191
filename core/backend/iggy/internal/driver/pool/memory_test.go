package pool

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/alloctest"
)

// responseSizes are those of readers of large records and of backlogs, between consumers at the end of their logs.
var responseSizes = []int{8_000_000, 16, 600_000, 16, 300, 1_000_000, 16, 7_000_000, 40_000}

// responder reads responses as a connection does.
type responder struct {
	sent []byte
	in   bytes.Reader
}

func newResponder() *responder { return &responder{sent: make([]byte, 8_000_000)} }

func (r *responder) poll(t *testing.T, memory *driver.PollMemory, size int) *driver.Buffer {
	r.in.Reset(r.sent[:size])
	body, err := readBody(&r.in, memory.Take(int64(size)), int64(size), func() {})
	require.NoError(t, err)
	return memory.Holding(body)
}

// Neither do empty polls cost the other readers their buffers, nor do responses of different sizes.
func TestPollsOfMixedSizesAllocateNothing(t *testing.T) {
	if alloctest.Race {
		t.Skip("with the race detector, sync.Pool drops items at random")
	}
	r, memory := newResponder(), new(driver.PollMemory)
	require.Zero(t, testing.AllocsPerRun(20, func() {
		for _, size := range responseSizes {
			r.poll(t, memory, size).Release()
		}
	}))
}

func TestSmallResponseHoldsNoLargeBuffer(t *testing.T) {
	t.Parallel()
	r := newResponder()
	for range 3 {
		for _, size := range responseSizes {
			b := r.poll(t, new(driver.PollMemory), size)
			require.Len(t, b.Bytes, size)
			require.LessOrEqual(t, cap(b.Bytes), 4*size)
			b.Release()
		}
	}
}

// The connection of a failed attempt can take its memory after the repeated poll has.
func TestMemoryOfAFailedAttemptIsNotReused(t *testing.T) {
	t.Parallel()
	const size = 5000
	r := newResponder()
	r.poll(t, new(driver.PollMemory), size).Release()

	var memory driver.PollMemory
	failed := memory.Take(size)
	memory.Holding(make([]byte, size)).Release()
	for i := range failed {
		failed[i] = 0xff
	}
	for range 3 {
		require.False(t, bytes.Contains(new(driver.PollMemory).Take(size), []byte{0xff}))
	}
}
