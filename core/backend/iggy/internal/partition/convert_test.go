package partition

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/alloctest"
)

func keyed(t *testing.T, n int, value string) record.Batch {
	one := recordtest.Record{Key: []byte("key"), Value: []byte(value)}
	return recordtest.New(slices.Repeat([]recordtest.Record{one}, n)...).Compressed(record.Snappy).Batch(t)
}

func TestConvertReusesMemory(t *testing.T) {
	f := newReaderFakes(t, 1, soleReader)
	alloctest.Constant(t, func(n int) func() {
		b := pending{batch: keyed(t, n, strings.Repeat("v", 100))}
		return func() {
			require.NoError(t, f.Logs.convert(t.Context(), &b, manyBytes))
			b.dropMessages()
		}
	})
}

// An abandoned connection may still be sending the messages.
func TestUnansweredMessagesAreNotReused(t *testing.T) {
	t.Parallel()
	f := newReaderFakes(t, 1, soleReader)
	lost := pending{batch: keyed(t, 3, "lost"), unanswered: true}
	require.NoError(t, f.Logs.convert(t.Context(), &lost, manyBytes))
	inFlight := lost.messages
	lost.dropMessages()
	require.NoError(t, f.Logs.convert(t.Context(), &pending{batch: keyed(t, 3, "next")}, manyBytes))
	for _, m := range inFlight {
		require.Equal(t, "lost", string(m.Payload))
	}
}

func TestPollsFillTheBatches(t *testing.T) {
	t.Parallel()
	s := sizeEstimate{bytes: 200}
	require.Equal(t, 500, s.countFor(100_000, pastEnd), "nothing is known about batches")
	s.sampleBatched(message.Batched{Records: 10, Bytes: 1000})
	require.Equal(t, 1000, s.countFor(100_000, pastEnd))
	require.Equal(t, 7, s.countFor(100_000, 7))
	s.raise(1 << 20)
	require.Equal(t, fillBytes>>20, s.countFor(100_000, pastEnd), "large messages that compress well")
	require.Equal(t, 50, s.countFor(50<<20, pastEnd))
}
