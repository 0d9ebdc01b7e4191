package vsr

import (
	"maps"
	"slices"
	"strings"
	"testing"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// sealFour writes the segments 0-1, 2-3, 4-5 and 6-7, and message 8 in the active one.
func (f fixture) sealFour() {
	for range 4 {
		f.send("a", strings.Repeat("x", minSegmentSize))
	}
	f.send("active")
}

func (f fixture) awaitFirst(first uint64) {
	f.Helper()
	require.Eventually(f, func() bool { return slices.Min(slices.Collect(maps.Keys(f.read(0)))) >= first }, patience, 10*tick)
	require.Contains(f, f.read(0), first)
}

func (f fixture) requirePin(want uint64, wanted bool) {
	f.Helper()
	offset, stored, err := f.Pinned(f.Context(), topic, 0)
	require.NoError(f, err)
	require.Equal(f, wanted, stored)
	require.Equal(f, want, offset)
}

func TestPinIsStoredWithinTheLog(t *testing.T) {
	each(t, func(f fixture) {
		f.requirePin(0, false)
		require.Equal(f, ierror.InvalidOffsetCode, driver.Code(f.Pin(f.Context(), topic, 0, 0)))
		f.send("a", "b")
		require.Equal(f, ierror.InvalidOffsetCode, driver.Code(f.Pin(f.Context(), topic, 0, 2)))
		for _, offset := range []uint64{1, 0} {
			require.NoError(f, f.Pin(f.Context(), topic, 0, offset))
			f.requirePin(offset, true)
		}
		f.restart()
		f.requirePin(0, true)
	})
}

func TestPinOnlyDelaysADeletion(t *testing.T) {
	each(t, func(f fixture) {
		f.sealFour()
		require.NoError(f, f.Pin(f.Context(), topic, 0, 2)) // within the second segment
		require.NoError(f, f.DeleteSegments(f.Context(), topic, 0, 3))
		f.awaitFirst(2)
		f.restart()
		f.awaitFirst(2)
		require.NoError(f, f.Pin(f.Context(), topic, 0, 3))
		f.awaitFirst(4)

		remove := codec.DeleteConsumerOffset(pinConsumer, topic.Stream, topic.Name, 0)
		_, err := f.exchange(f.Context(), partition{topic, 0}, node.Request{Request: remove, Lane: pool.Admin, Name: node.NamePin})
		require.NoError(f, err)
		f.requirePin(0, false)
		f.awaitFirst(6)
	})
}

func TestLostPinExecutesADeletion(t *testing.T) {
	each(t, func(f fixture) {
		f.sealFour()
		require.NoError(f, f.Pin(f.Context(), topic, 0, 1))
		require.NoError(f, f.DeleteSegments(f.Context(), topic, 0, 3))
		f.awaitFirst(2)
		f.server.Kill()
		iggytest.LoseOffsets(f.server)
		f.server.Start()
		f.restart()
		f.requirePin(0, false)
		f.awaitFirst(6)
	})
}
