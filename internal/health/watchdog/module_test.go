package watchdog

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx/fxtest"

	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

func TestModuleServesPeersAndMetrics(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	p := params{Lifecycle: fxtest.NewLifecycle(t), Node: &settings.Node{ID: 3}, Peers: peertest.Start(t), Metrics: registry}
	b, err := p.wrap(new(store), false)
	require.NoError(t, err)
	capability[problem.ConnectionObserver](b).WatchCertificates("a", new(certificate))

	problems, err := p.ask(t.Context(), p.Peers.Address())
	require.NoError(t, err)
	require.Equal(t, "gateway 3", problems[0].Subject())
	families, err := registry.Gather()
	require.NoError(t, err)
	for _, m := range families[0].Metric {
		require.Equal(t, map[string]float64{"refused_connections": 1}[m.Label[0].GetValue()], m.Gauge.GetValue())
	}
}

func TestModuleWithoutOptionalParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		life, inner := fxtest.NewLifecycle(t), new(store)
		p := params{Lifecycle: life}
		b, err := p.wrap(inner, false)
		require.NoError(t, err)
		defer life.RequireStart().RequireStop()
		inner.unhealthy.Store(true)
		time.Sleep(time.Minute)
		require.Len(t, problem.Of(b).Problems(t.Context()), 1)
		require.ErrorIs(t, errorOf(p.ask(t.Context(), "")), errors.ErrUnsupported)
	})
}
