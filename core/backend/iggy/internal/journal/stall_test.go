package journal

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	logobserver "go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// freezingServer fails each send after a minute while it is frozen.
type freezingServer struct {
	driver.Storage
	frozen atomic.Bool
}

func (s *freezingServer) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (driver.Receipt, error) {
	if s.frozen.Load() {
		time.Sleep(time.Minute)
		return driver.Receipt{}, driver.ErrTimeout
	}
	return s.Storage.Send(ctx, t, partition, runs...)
}

func TestRecoveryIsLoggedOnlyAfterAStoredWrite(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mode       LeaseMode
		recoveries int
	}{
		"the lease survives": {Timed, 1},
		"the lease is lost":  {Standby, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				core, logs := logobserver.New(zap.InfoLevel)
				recoveries := func() int { return logs.FilterMessageSnippet("accepts metadata changes again").Len() }
				server := &freezingServer{Storage: newFakeServer().connect()}
				j := open(t, server, func(o *Options) { o.Mode, o.LeaseTime, o.Log = c.mode, testLease, zap.New(core) })

				server.frozen.Store(true)
				time.Sleep(time.Hour)
				require.NotZero(t, logs.FilterMessageSnippet("is waiting for the Iggy server").Len())
				require.Zero(t, recoveries())

				server.frozen.Store(false)
				time.Sleep(time.Hour)
				require.Equal(t, c.recoveries, recoveries())
				require.Equal(t, c.recoveries == 0, j.Close() != nil)
			})
		})
	}
}
