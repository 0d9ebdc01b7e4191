package iggy

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// deleteFirstSegment creates the topic t, and lets Iggy delete its first two records, before any round of the gateway's
// retention. The offsets 2 and 3 remain. If ms is not 1, that deletion is too early.
func (b *box) deleteFirstSegment(format, ms string) backend.Partition {
	p := b.create("t", topicconfig.Format, format, "segment.bytes", "1048576", "retention.ms", ms)
	for _, size := range []int{600_000, 600_000, 1, 1} {
		b.put(p, make([]byte, size), "k")
	}
	b.awaitStart(p, 0)
	require.True(b, b.store.clock.Confirm(b.Context()))
	require.Empty(b, b.problems())
	require.NoError(b, b.store.server.Capabilities().Segments.DeleteSegments(b.Context(), b.listed(p).At, 0, 1))
	b.awaitStart(p, 2)
	return p
}

// polledStart returns the log start offset after a new poll for it.
func (b *box) polledStart(p backend.Partition) int64 {
	_, err := b.store.AcceptLoss(b.Context(), p, "nobody") // it polls the bounds
	require.NoError(b, err)
	return b.start(p)
}

func TestSegmentThatIsLinkedBackStaysDeleted(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*box, backend.Partition){
		"same gateway":     func(*box, backend.Partition) {},
		"next gateway":     func(b *box, _ backend.Partition) { b.reopen() },
		"raised retention": func(b *box, p backend.Partition) { b.set(p, "retention.ms", "-1") },
	} {
		for _, format := range []string{"record", "batch"} {
			t.Run(name+", "+format, func(t *testing.T) {
				t.Parallel()
				b, server := newBox010(t)
				p := b.deleteFirstSegment(format, "1")
				require.NoError(t, server.LinkBack(b.cfg.Stream, "t", 0))
				meanwhile(b, p)
				require.EqualValues(t, 2, b.polledStart(p))
				_, _, err := b.read(p, 0, 1)
				require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)
				require.Equal(t, []int64{2, 3}, b.visible(p))
				require.Empty(t, b.problems())
			})
		}
	}
}

func TestExpiredSegmentStaysDeletedOnACluster(t *testing.T) {
	t.Parallel()
	c := iggytest.FakeClusterAt(t, iggytest.V010)
	b := onCluster(t, c)
	p := b.deleteFirstSegment("record", "1")
	b.close()
	require.NoError(t, c.Storage.LinkBack(b.cfg.Stream, "t", 0))
	b.open()
	require.EqualValues(t, 2, b.start(p))
}

func TestLostSegmentIsServedAgain(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t)
	p := b.deleteFirstSegment("record", "3600000")
	require.Equal(t, []problem.Kind{problem.LostRecords}, b.problems())
	require.NoError(t, server.LinkBack(b.cfg.Stream, "t", 0))
	b.awaitStart(p, 0)
	require.Empty(t, b.problems())
	require.Equal(t, []int64{0, 1, 2, 3}, b.visible(p))
}
