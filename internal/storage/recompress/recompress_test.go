package recompress

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func zeros() recordtest.Batch {
	return recordtest.New(recordtest.Record{Value: make([]byte, 3*usualBytes)})
}

func TestLowerLimitApplies(t *testing.T) {
	plain, compressed := zeros().Bytes(), zeros().Compressed(record.Snappy).Batch(t)
	convert := func(maxMessage, fetchable int) (record.Batch, error) {
		config := &topicconfig.Config{Recompress: true, MaxMessageBytes: int32(maxMessage)} // #nosec G115 -- small
		b, _, err := New().Convert(WithFetchLimit(t.Context(), fetchable), backend.Partition{}, compressed, config)
		return b, err
	}
	b, err := convert(len(plain), len(plain))
	require.NoError(t, err)
	require.Equal(t, plain, b.Bytes)

	_, err = convert(len(plain)-1, len(plain))
	require.ErrorIs(t, err, backend.ErrTooLarge)
	require.ErrorContains(t, err, "max.message.bytes")
	_, err = convert(len(plain), len(plain)-1)
	require.ErrorIs(t, err, backend.ErrTooLarge)
	require.ErrorContains(t, err, "max_frame_size")
}

func TestCopiesCountUntilTheyAreReleased(t *testing.T) {
	compressed := zeros().Compressed(record.Snappy).Batch(t)
	config := &topicconfig.Config{Recompress: true, MaxMessageBytes: math.MaxInt32}
	synctest.Test(t, func(t *testing.T) {
		c := New()
		convert := func(partition int32) (func(), error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, release, err := c.Convert(ctx, backend.Partition{Index: partition}, compressed, config)
			return release, err
		}
		var releases []func()
		for release, err := convert(0); err == nil; release, err = convert(0) {
			releases = append(releases, release)
			require.Less(t, len(releases)*3*usualBytes, memoryBytes)
		}
		_, err := convert(1)
		require.NoError(t, err, "another partition does not wait")
		for _, release := range releases {
			release()
		}
		_, err = convert(0)
		require.NoError(t, err)
	})
}
