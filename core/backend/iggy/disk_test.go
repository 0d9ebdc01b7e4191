package iggy

import (
	"context"
	"errors"
	"math"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/faketest"
)

// diskServer says how large things are.
type diskServer struct {
	faketest.Admin
	stats iggcon.Stats
	err   error
}

func (d *diskServer) Stats(context.Context) (*iggcon.Stats, error) { return &d.stats, d.err }

func TestLogDir(t *testing.T) {
	t.Parallel()
	f := newFakes(t)
	d := &diskServer{Admin: f.Server}
	f.Wire.Admin = d
	for name, c := range map[string]struct {
		stats         iggcon.Stats
		err           error
		total, usable int64
	}{
		"told":           {stats: iggcon.Stats{TotalDiskSpace: 10, FreeDiskSpace: 4}, total: 10, usable: 4},
		"full":           {stats: iggcon.Stats{TotalDiskSpace: 10}, total: 10},
		"huge":           {stats: iggcon.Stats{TotalDiskSpace: math.MaxUint64, FreeDiskSpace: math.MaxUint64}, total: math.MaxInt64, usable: math.MaxInt64},
		"not told":       {total: -1, usable: -1},
		"not allowed":    {err: ierror.ErrUnauthorized, total: -1, usable: -1},
		"cannot be read": {err: errors.Join(backend.ErrUnavailable, driver.ErrBadReply), total: -1, usable: -1},
	} {
		d.stats, d.err = c.stats, c.err
		dir, err := f.LogDir(t.Context())
		require.NoError(t, err, name)
		require.Equal(t, backend.LogDir{Path: "iggy://127.0.0.1:8090/kafka", Total: c.total, Usable: c.usable}, dir, name)
	}
	d.err = backend.ErrUnavailable
	_, err := f.LogDir(t.Context())
	require.ErrorIs(t, err, backend.ErrUnavailable)
}

// The server says how large its volume is.
func TestLogDirOfTheServer(t *testing.T) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		b := newBox(t, start(t))
		dir, err := b.store.LogDir(t.Context())
		require.NoError(t, err)
		require.Equal(t, "iggy://"+b.server.Address()+"/kafka", dir.Path)
		require.Positive(t, dir.Usable)
		require.Greater(t, dir.Total, dir.Usable)
	})
}
