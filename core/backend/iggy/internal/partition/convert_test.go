package partition

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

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
