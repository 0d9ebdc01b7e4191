package fence

import (
	"context"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

var (
	term      = NewTerm("cluster", 1, true)
	partition = message.Partition{Topic: [16]byte{0x10, 0x20, 0x30, 0x40}, Index: 3}
)

func written(t require.TestingT, epoch Epoch, offset int64) message.Message {
	m, err := message.Encode(&message.Record{Timestamp: 1, Value: []byte("v")}, message.NewID(1, 0, 0, true))
	require.NoError(t, err)
	m = message.WithWriterEpoch([]message.Message{m}, term.Filter(List{{Epoch: epoch}}, partition).LatestWriter())[0]
	m.Header.Offset = uint64(offset)
	return m
}

// Dropping fences and storing the list change nothing for the offsets in the log.
func TestListAgreesWithAllFences(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var list List
		var all []Fence
		start := int64(0)
		for i := range rapid.IntRange(1, 8).Draw(t, "fences") {
			start += rapid.Int64Range(0, 2).Draw(t, "retention")
			f := Fence{Epoch(i + 1), message.Position(start + rapid.Int64Range(0, 10).Draw(t, "offset"))}
			all, list = append(all, f), list.Add(f, message.Position(start))
		}
		list, err := Decode(list.Encode())
		require.NoError(t, err)
		m := written(t, Epoch(rapid.IntRange(0, 9).Draw(t, "epoch")), start+rapid.Int64Range(0, 12).Draw(t, "at"))
		void := false
		for _, f := range all {
			void = void || f.Position <= message.PositionOf(&m) && message.WrittenBefore(&m, message.Writer{Journal: term.journal, Epoch: uint64(f.Epoch), Partition: partition})
		}
		require.Equal(t, void, term.Filter(list, partition).IsLateWrite(&m))
	})
}

func TestDrop(t *testing.T) {
	t.Parallel()
	native := message.Message{Header: iggcon.MessageHeader{Offset: 3}}
	polled := []message.Message{written(t, 1, 0), written(t, 1, 1), written(t, 2, 2), native, written(t, 1, 4)}
	want := []message.Message{polled[0], polled[2], native}
	list := List{{Epoch: 2, Position: 1}}
	require.Len(t, NewTerm("another cluster", 1, true).Filter(list, partition).Drop(polled), len(polled))
	require.Equal(t, want, term.Filter(list, partition).Drop(polled))
}

func TestIdleLogKeepsOneFence(t *testing.T) {
	t.Parallel()
	require.Equal(t, List{{3, 5}}, List{}.Add(Fence{1, 5}, 0).Add(Fence{2, 5}, 0).Add(Fence{3, 5}, 0))
	require.Equal(t, List{{2, 6}, {3, 9}}, List{{1, 5}, {2, 6}}.Add(Fence{3, 9}, 7))
}

func TestTruncate(t *testing.T) {
	t.Parallel()
	list := List{{1, 0}, {2, 5}, {3, 9}}
	require.Equal(t, list, list.Truncate(9))
	require.Equal(t, List{{1, 0}, {3, 4}}, list.Truncate(4))
	require.Empty(t, List{}.Truncate(0))
}

func TestStoredFormat(t *testing.T) {
	t.Parallel()
	list, stored := List{{1 << 32, 5}, {1<<32 + 1, 300}}, "\x01"+"\x80\x80\x80\x80\x10\x05"+"\x01\xa7\x02"
	require.Equal(t, stored, string(list.Encode()))
	decoded, err := Decode([]byte(stored))
	require.NoError(t, err)
	require.Equal(t, list, decoded)

	// Earlier releases find kafka.w only as the last user header, so a rollback relies on this order.
	m := written(t, 1<<32+2, 0)
	require.Equal(t, "\x02\x07\x00\x00\x00kafka.v\x01\x01\x00\x00\x00\x01"+
		"\x02\x07\x00\x00\x00kafka.d\x01\x04\x00\x00\x00\x8f\x6a\xaf\xf9"+
		"\x02\x07\x00\x00\x00kafka.w\x01\x10\x00\x00\x00\x02\x00\x00\x00\x01\x00\x00\x00\x16\x4c\xf1\xca\x83\x91\x53\x2e", string(m.UserHeaders))
}

func FuzzDecode(f *testing.F) {
	f.Add(List{{1 << 32, 0}, {2 << 32, 17}}.Encode())
	f.Add([]byte{version, 1})
	f.Fuzz(func(t *testing.T, b []byte) {
		if l, err := Decode(b); err == nil {
			again, err := Decode(l.Encode())
			require.NoError(t, err)
			require.Equal(t, l, again)
		}
	})
}

// pausedServer is a driver whose every request outlasts the lease.
type pausedServer struct {
	driver.Driver
	requests int
}

func (s *pausedServer) Current(context.Context) error {
	if s.requests > 0 {
		return backend.ErrUnavailable
	}
	return nil
}

func (s *pausedServer) Send(context.Context, driver.Topic, uint32, ...*driver.Run) (driver.Receipt, error) {
	s.requests++
	return driver.Receipt{}, nil
}

func (s *pausedServer) Poll(context.Context, driver.Topic, uint32, iggcon.PollingStrategy, uint32) (driver.Polled, error) {
	s.requests++
	return driver.Polled{Current: 7, Messages: make([]iggcon.IggyMessage, 1)}, nil
}

func (s *pausedServer) Capabilities() driver.Capabilities { return driver.Capabilities{Barrier: s} }

func (s *pausedServer) Sync(context.Context, driver.Topic, uint32) error {
	s.requests++
	return nil
}

func TestGuard(t *testing.T) {
	t.Parallel()
	ctx, server := t.Context(), &pausedServer{}
	g := Guard(server, server)
	_, err := g.Send(ctx, driver.Topic{}, 0, nil)
	require.ErrorIs(t, err, backend.ErrOutcomeUnknown, "the acknowledgement came after the lease")
	require.NotErrorIs(t, err, backend.ErrUnavailable)
	require.Error(t, driver.AsUnanswered(err).Settle(ctx))

	_, err = g.Send(ctx, driver.Topic{}, 0, nil)
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.ErrorIs(t, g.DeleteTopic(ctx, driver.Topic{}), backend.ErrUnavailable)
	require.ErrorIs(t, g.Capabilities().Barrier.Sync(ctx, driver.Topic{}, 0), backend.ErrUnavailable)
	_, err = g.Poll(ctx, driver.Topic{}, 0, iggcon.FirstPollingStrategy(), 1) // it may send a barrier
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.Equal(t, 1, server.requests, "nothing is written after the lease")

	server.requests = 0
	polled, err := g.Poll(ctx, driver.Topic{}, 0, iggcon.FirstPollingStrategy(), 1)
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.Zero(t, polled)
}
