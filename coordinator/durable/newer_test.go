package durable_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const newerState = "\x04newer"

func TestNewerStateFailsStart(t *testing.T) {
	t.Parallel()
	ledger := &coordinatortest.Ledger{}
	ledger.SetState("billing", []byte(newerState))
	err := durable.New(quick(), ledger, zap.NewNop()).Start(t.Context())
	require.ErrorIs(t, err, format.ErrNewer)
	require.ErrorContains(t, err, `group "billing"`)
	require.Equal(t, newerState, string(ledger.State("billing")))
}

type shutdownRecorder struct{ calls int }

func (s *shutdownRecorder) Shutdown(...fx.ShutdownOption) error {
	s.calls++
	return nil
}

// The metadata store may become readable only after the gateway has started.
func TestNewerStateFoundLaterShutsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ledger := &coordinatortest.Ledger{}
		ledger.SetState("billing", []byte(newerState))
		ledger.Fail(errors.New("unreachable"))
		var shutdown shutdownRecorder
		var c coordinator.Coordinator
		defer fxtest.New(t, fx.NopLogger, durable.Module, fx.Populate(&c),
			fx.Supply(quick(), zap.NewNop()),
			fx.Provide(func() coordinator.Ledger { return ledger }),
			fx.Decorate(func() fx.Shutdowner { return &shutdown }),
		).RequireStart().RequireStop()

		ledger.Fail(nil)
		time.Sleep(24 * time.Hour) // far beyond the retention of an empty group
		synctest.Wait()
		require.Equal(t, 1, shutdown.calls)
		require.ErrorContains(t, c.(*durable.Coordinator).Healthy(t.Context()), "written by a newer version")
		require.Equal(t, newerState, string(ledger.State("billing")))
	})
}
