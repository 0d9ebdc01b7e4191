package iggy

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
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

// If the only entry of the first index is damaged, the log seems to start later until the index is rebuilt.
func TestFirstSegmentThatAppearsInATopicWithoutLimitsIsServed(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t)
	p := b.deleteFirstSegment("record", "-1")
	b.close()
	b.cfg.InternalStream += "-new" // this deployment has never seen the segment
	b.open()
	b.guardStarts()
	require.EqualValues(t, 2, b.start(p))
	require.NoError(t, server.LinkBack(b.cfg.Stream, "t", 0))
	b.reopen()
	require.Zero(t, b.polledStart(p))
	require.Equal(t, []int64{0, 1, 2, 3}, b.visible(p))
	require.Empty(t, b.problems())
}

// guardStarts makes the store secure the starts that it shows, although it runs no rounds of retention.
func (b *box) guardStarts() { b.store.opts.skipCleanup = false }

// expireUnseen creates the topic t with a full segment, which Iggy deletes while nobody polls the start.
func (b *box) expireUnseen(server *iggytest.Standin, format string) backend.Partition {
	p := b.create("t", topicconfig.Format, format, "segment.bytes", "1048576", "retention.ms", "30000")
	b.put(p, make([]byte, 600_000), "k")
	b.put(p, make([]byte, 600_000), "k")
	b.ahead = time.Minute
	server.SetClock(b.ahead)
	b.reopen()
	require.Zero(b, b.start(p))
	require.Equal(b, 1, server.DeleteExpired())
	return p
}

func TestSegmentWhoseDeletionWasNotSavedStaysDeleted(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(*box, backend.Partition){
		"same gateway":   func(*box, backend.Partition) {},
		"killed gateway": func(b *box, _ backend.Partition) { b.drop() },
		"raised retention": func(b *box, p backend.Partition) {
			b.guardStarts()
			b.set(p, "retention.ms", "-1")
			b.drop()
		},
	} {
		for _, format := range []string{"record", "batch"} {
			t.Run(name+", "+format, func(t *testing.T) {
				t.Parallel()
				b, server := newBox010(t, func(c *Config) { c.CacheBytes = 0 })
				b.checkpointInterval = time.Hour
				p := b.expireUnseen(server, format)
				meanwhile(b, p)
				require.NoError(t, server.LinkBack(b.cfg.Stream, "t", 0))
				if b.store == nil {
					b.open()
				} else {
					b.killServer()
				}
				b.guardStarts()
				b.insistOn(p, recordtest.Values("later"))
				_, bounds, err := b.read(p, 0, 1)
				require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)
				require.EqualValues(t, 2, bounds.Start)
				require.Equal(t, []int64{2}, b.visible(p))
				require.Empty(t, b.problems())
			})
		}
	}
}

// Iggy's size limit also deletes records that the gateway's retention would keep.
func TestStartThatAClientHasSeenSurvivesAKill(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t)
	b.checkpointInterval = time.Hour
	b.reopen()
	b.guardStarts()
	p := b.create("t", "segment.bytes", "1048576", "retention.bytes", "2000000")
	for _, size := range []int{600_000, 600_000, 1, 1} {
		b.put(p, make([]byte, size), "k")
	}
	require.Zero(t, b.start(p))
	require.NoError(t, b.store.server.Capabilities().Segments.DeleteSegments(t.Context(), b.listed(p).At, 0, 1))
	b.awaitStart(p, 2)
	b.drop()
	require.NoError(t, server.LinkBack(b.cfg.Stream, "t", 0))
	b.open()
	require.Equal(t, []int64{2, 3}, b.visible(p))
}

func TestSecuringAStartHidesNoRetainedRecord(t *testing.T) {
	t.Parallel()
	b, server := newBox010(t)
	b.guardStarts()
	p := b.deleteFirstSegment("record", "3600000")
	require.NoError(t, server.LinkBack(b.cfg.Stream, "t", 0))
	b.killServer()
	b.awaitStart(p, 0)
	require.Equal(t, []int64{0, 1, 2, 3}, b.visible(p))
	require.True(t, b.part(p).StartSecured())
}
