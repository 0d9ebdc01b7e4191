package vsr

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
)

const refusalLimit = 5 * time.Second

var errNotAccepted = driver.Unavailable(refusedError{})

// probed is the refusals of a single server, whose probes have the result that a test sets.
type probed struct {
	*refusals
	result atomic.Pointer[error]
	logs   *observer.ObservedLogs
}

func withProbes(t *testing.T, test func(*testing.T, *probed, partition)) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		cfg := driver.DefaultConfig()
		cfg.Address, cfg.Username, cfg.Password = "127.0.0.1:1", "user", "password" // the driver is never started
		cfg.RequestTimeout = refusalLimit
		d, err := New(cfg, driver.Options{PriorityStream: "internal", Protocol: driver.Protocol010, Log: zap.New(core)})
		require.NoError(t, err)
		defer d.Close()
		r := &probed{refusals: d.refusals, logs: logs}
		r.probe = func(context.Context, partition) error { return *r.result.Load() }
		test(t, r, partition{topic, 1})
	})
}

// answerFor lets the probes have a result for some time.
func (r *probed) answerFor(d time.Duration, result error) {
	r.result.Store(&result)
	time.Sleep(d)
	synctest.Wait()
}

func (r *probed) suspect(p partition) {
	r.result.Store(&errNotAccepted)
	r.observe(p, errNotAccepted)
}

func TestPartitionIsRefusedFromTheLimitUntilAProbeSucceeds(t *testing.T) {
	withProbes(t, func(t *testing.T, r *probed, p partition) {
		r.suspect(p)
		r.answerFor(refusalLimit-time.Millisecond, errNotAccepted)
		require.NoError(t, r.check(p))

		r.answerFor(time.Millisecond, errNotAccepted)
		require.ErrorIs(t, r.check(p), driver.ErrRefused)
		require.ErrorIs(t, r.check(p), backend.ErrUnavailable)
		require.NoError(t, r.check(partition{topic, 0}))

		r.answerFor(time.Minute, driver.Unavailable(driver.ErrTimeout))
		require.Error(t, r.check(p), "an outage of the server proves nothing")
		require.Equal(t, 1, r.logs.FilterMessageSnippet("keeps refusing").FilterField(zap.Uint32("partition", 1)).Len())

		r.answerFor(0, nil)
		_ = r.check(p) // a client wants the partition
		r.answerFor(pool.Pacing.Max, nil)
		require.NoError(t, r.check(p))
		require.Empty(t, r.suspects)
	})
}

func TestRefusalsThatDoNotLastCountForNothing(t *testing.T) {
	interruptions := map[string]func(*probed, partition){
		"a probe succeeds":   func(r *probed, _ partition) { r.answerFor(refusalLimit/suspectProbes, nil) },
		"a request succeeds": func(r *probed, p partition) { r.observe(p, nil) },
		"the server is down": func(r *probed, _ partition) {
			r.answerFor(refusalLimit/suspectProbes, driver.Unavailable(driver.ErrTimeout))
		},
	}
	for name, interrupt := range interruptions {
		t.Run(name, func(t *testing.T) {
			withProbes(t, func(t *testing.T, r *probed, p partition) {
				for range 5 {
					r.suspect(p)
					r.answerFor(refusalLimit/2, errNotAccepted)
					interrupt(r, p)
				}
				require.NoError(t, r.check(p))
				require.Zero(t, r.logs.Len())
			})
		})
	}
}

func TestRecreatedPartitionIsNoLongerRefused(t *testing.T) {
	withProbes(t, func(t *testing.T, r *probed, p partition) {
		r.suspect(p)
		r.answerFor(refusalLimit, errNotAccepted)
		r.answerFor(2*refusalLimit, driver.Unavailable(&driver.Recreated{}))
		require.NoError(t, r.check(p))
	})
}

func TestRefusedJournalIsReportedButStillAsked(t *testing.T) {
	withProbes(t, func(t *testing.T, r *probed, other partition) {
		r.suspect(other)
		r.answerFor(refusalLimit, errNotAccepted)
		require.False(t, r.PriorityRefused())

		journal := partition{topic: driver.Topic{Stream: "internal", Name: "state-1"}}
		r.suspect(journal)
		r.answerFor(refusalLimit, errNotAccepted)
		require.True(t, r.PriorityRefused())
		require.NoError(t, r.check(journal))
	})
}
