package diskguard

import (
	"context"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

type disk struct {
	free, size uint64
	err        error
}

func (d *disk) Stats(context.Context) (*iggcon.Stats, error) {
	return &iggcon.Stats{FreeDiskSpace: d.free, TotalDiskSpace: d.size}, d.err
}

func TestCopiesLeaveTheReserve(t *testing.T) {
	const write = 1 << 20
	d := &disk{free: 10 << 30, size: 1 << 40}
	meters := []*SpaceMeter{{Server: d}, {Server: d}, {Server: d}}
	var err error
	for i := 0; err == nil; i++ {
		if err = meters[i%len(meters)].Take(t.Context(), write); err == nil {
			d.free -= write
		}
	}
	require.ErrorAs(t, err, new(SpaceError))
	require.InDelta(t, maxReserve, d.free, 4*write)
}

func TestSmallCopyMayUseTheReserve(t *testing.T) {
	d := &disk{free: 10 << 20, size: 1 << 40}
	require.NoError(t, CheckSpace(t.Context(), d, 5<<20))
	require.ErrorAs(t, CheckSpace(t.Context(), d, 6<<20), new(SpaceError))
	require.NoError(t, (&SpaceMeter{Server: d}).Take(t.Context(), 5<<20))
}

func TestOnlyADiskThatIsNeverShownCountsAsUnlimited(t *testing.T) {
	require.NoError(t, CheckSpace(t.Context(), &disk{}, 1<<40))
	require.NoError(t, CheckSpace(t.Context(), &disk{err: ierror.ErrUnauthorized}, 1<<40))
	require.ErrorIs(t, CheckSpace(t.Context(), &disk{err: backend.ErrUnavailable}, 1), backend.ErrUnavailable)
}
