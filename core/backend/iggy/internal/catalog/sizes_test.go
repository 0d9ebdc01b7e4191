package catalog

import (
	"context"
	"math"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
)

// diskServer says how large things are.
type diskServer struct {
	faketest.Admin
	details driver.TopicDetails
	err     error
	asked   int
}

func (d *diskServer) Topic(context.Context, driver.Topic) (driver.TopicDetails, error) {
	d.asked++
	return d.details, d.err
}

func newDisk(t *testing.T, partitions int32) (*fakes, *diskServer, backend.Topic) {
	f := newFakes(t)
	topic := f.Create("t", partitions)
	d := &diskServer{Admin: f.Wire.Admin}
	f.Wire.Admin = d
	return f, d, topic
}

func TestSizes(t *testing.T) {
	t.Parallel()
	f, d, topic := newDisk(t, 3)
	// One is still being loaded, and one was made a moment ago.
	d.details.Partitions = []iggcon.PartitionContract{{Id: 2, SizeBytes: 7}, {Id: 0, SizeBytes: math.MaxUint64}, {Id: 9, SizeBytes: 1}, {Id: math.MaxUint32, SizeBytes: 1}}
	want := []int64{math.MaxInt64, 0, 7}
	for range 5 {
		got, err := f.Sizes(t.Context(), topic.ID)
		require.NoError(t, err)
		require.Equal(t, want, got)
		got[0] = 0 // it is the caller's
	}
	require.Equal(t, 1, d.asked, "an answer is good for a second")
	_, err := f.Sizes(t.Context(), uuid.New())
	require.ErrorIs(t, err, backend.ErrUnknownTopic)

	for _, c := range []struct{ given, want error }{
		{backend.ErrUnavailable, backend.ErrUnavailable},
		{ierror.ErrUnauthorized, backend.ErrStorage},
		{ierror.ErrTopicIdNotFound, backend.ErrUnknownTopic},
	} {
		f, d, topic := newDisk(t, 1)
		d.err = c.given
		_, err := f.Sizes(t.Context(), topic.ID)
		require.ErrorIs(t, err, c.want)
	}

	// Who waits for the turn goes with its context.
	f, _, topic = newDisk(t, 1)
	require.True(t, f.sizing.TryAcquire(1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err = f.Sizes(ctx, topic.ID)
	require.ErrorIs(t, err, context.DeadlineExceeded)
}
