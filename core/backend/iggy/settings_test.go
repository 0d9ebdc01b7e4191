package iggy

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/agreement"
)

func sharing(key, value string) func(*Options) {
	return func(opts *Options) { opts.Shared = &SharedSettings{Values: map[string]string{key: value}} }
}

func asStandby(opts *Options) { opts.ScaleOut = nil }

func TestOtherStreamIsRefused(t *testing.T) {
	eachFleet(t, func(t *testing.T, f *fleet) {
		a := f.add(1)
		p := f.createOn(a, "t", 1)[0]
		a.insistOn(p, by(1, 0, "a"))
		stream, standby := f.cfg.Stream, true
		refused := func(change ...func(*Options)) {
			f.cfg.Standby = standby
			n := f.prepare(2, change...)
			require.Equal(t, agreement.Conflict{Key: "iggy.stream", Here: "staging", There: stream}, n.store.Start(f.limited()))
			require.False(t, n.store.LeaseLost())
		}
		f.cfg.Stream = "staging"
		refused()
		refused(asStandby)
		f.cfg.AcceptChanges = "iggy.stream"
		refused()
		require.Len(t, a.Membership().Gateways, 1)

		a.close()
		f.cfg.AcceptChanges, standby = "", false
		refused()
		refused(asStandby)
		f.cfg.AcceptChanges = "iggy.stream"
		f.add(2).close()
		f.cfg.Stream = stream
		require.Equal(t, []string{"a"}, f.add(1).readValues(p))
	})
}

func TestRequiredSettingChangesByRollingRestart(t *testing.T) {
	const key = "authorization.authorizer"
	f := fakeFleet(t)
	a, kept := f.add(1, sharing(key, "none")), &SharedSettings{Values: map[string]string{key: "none"}}
	b := f.add(2, func(opts *Options) { opts.Shared = kept })
	require.Equal(t, agreement.Conflict{Key: key, Here: "acls", There: "none"}, f.prepare(3, sharing(key, "acls")).store.Start(f.limited()))

	f.cfg.AcceptChanges = key
	c := f.add(3, sharing(key, "acls"))
	f.cfg.AcceptChanges = ""
	advice, err := InspectDeployment(t.Context(), f.cfg, false, &SharedSettings{Values: kept.Values}, zap.NewNop())
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(advice, func(a Advice) bool {
		return a.Text == `settings differ from those of gateway 3: authorization.authorizer is "none" here and "acls" there; `+
			"this gateway does not start beside that one, so correct them or see iggy.accept_changes"
	}), "%v", advice)

	b.close()
	a.close()
	f.controllerIs(c)
	f.add(2, func(opts *Options) { opts.Shared = kept }) // as after the loss of a lease
}

// A standby knows that the active gateway runs once that has renewed its lease.
func TestStandbyWithAnotherSettingIsRefused(t *testing.T) {
	f := fakeFleet(t, withStandby)
	active := f.prepare(1, asStandby)
	require.NoError(t, active.store.Start(f.limited()))
	f.cfg.SoleWriter = true
	standby, started := f.prepare(2, asStandby), make(chan error, 1)
	go func() { started <- standby.store.Start(f.limited()) }()
	f.eventually(func() bool {
		return active.store.ChangeEntries(t.Context(), "test", map[string][]byte{"name": {1}}) != nil || len(started) > 0
	}, "the standby keeps following")
	require.Equal(t, agreement.Conflict{Key: "iggy.sole_writer", Here: "true", There: "false"}, <-started)

	active.close()
	require.NoError(t, f.prepare(2, asStandby).store.Start(f.limited()), "all gateways were stopped")
}

func TestGatewayIsNotReadyAtAnothersAddress(t *testing.T) {
	f := fakeFleet(t, func(cfg *Config) { cfg.LeaseTime = maxLeaseTime }) // no renewal shows that the other one runs
	f.add(1)
	earlier, later, announced := f.add(2), f.prepare(3), make(chan error, 1)
	require.NoError(t, later.store.Start(f.limited()))
	go func() { announced <- later.Announce(f.limited(), []backend.Endpoint{{Host: "gateway", Port: 9002}}) }()
	f.eventually(func() bool { return later.store.Healthy(t.Context()) != nil }, "it is ready")
	earlier.close()
	require.NoError(t, <-announced)
	require.NoError(t, later.store.Healthy(t.Context()))
}
