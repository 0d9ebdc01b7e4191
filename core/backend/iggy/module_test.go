package iggy

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxevent"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// graph is an app with the module.
func graph(t *testing.T, server iggytest.Server, more ...fx.Option) *fx.App {
	t.Helper()
	cfg := configFor(server)
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	return fx.New(append(more, Module, fx.Supply(cfg, catalog, zap.NewNop(), Options{journalPatience: soon}),
		fx.WithLogger(func() fxevent.Logger { return fxevent.NopLogger }))...)
}

func TestModule(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t)
	var b backend.Backend
	registry := prometheus.NewRegistry()
	app := graph(t, server, fx.Populate(&b), fx.Provide(func() prometheus.Registerer { return registry }))
	require.NoError(t, app.Start(t.Context()))
	_, err := b.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
	require.NoError(t, err)
	families, err := registry.Gather()
	require.NoError(t, err)
	require.NotEmpty(t, families)
	require.NoError(t, app.Stop(t.Context()))
}

// A gateway that has lost its stream ends, with an exit code that says so.
func TestModuleEndsWithTheLease(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t)
	var b backend.Backend
	app := graph(t, server, fx.Populate(&b))
	require.NoError(t, app.Start(t.Context()))
	s := b.(*Store)
	topics, err := s.server.Topics(t.Context(), s.cfg.InternalStream)
	require.NoError(t, err)
	for _, one := range topics {
		require.NoError(t, s.server.DeleteTopic(t.Context(), driver.Topic{Stream: s.cfg.InternalStream, Name: one.Name}))
	}
	_, err = s.NewProducerID(t.Context()) // the journal notices when it writes
	require.Error(t, err)
	select {
	case signal := <-app.Wait():
		require.Equal(t, 1, signal.ExitCode)
	case <-time.After(time.Minute):
		t.Fatal("the program goes on")
	}
	require.NoError(t, app.Stop(t.Context()))
}

func TestMetrics(t *testing.T) {
	t.Parallel()
	reg := prometheus.NewRegistry()
	var s *Store
	app := graph(t, iggytest.StandIn(t), fx.Populate(&s), fx.Provide(func() prometheus.Registerer { return reg }))
	require.NoError(t, app.Start(t.Context()))
	defer func() { require.NoError(t, app.Stop(t.Context())) }()
	shown := func(name string) (value float64) {
		families, err := reg.Gather()
		require.NoError(t, err)
		for _, family := range families {
			if family.GetName() == "kafka_gateway_iggy_"+name {
				m := family.GetMetric()[0]
				return m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
		t.Fatal("no metric " + name)
		return 0
	}
	topic, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1})
	require.NoError(t, err)
	require.NoError(t, appendWithin(t, s, backend.Partition{Topic: topic.ID}, by(1, 0, "a"), soon).Err)
	require.Greater(t, shown("cache_bytes"), 60.0)
	require.NoError(t, s.DeleteTopic(t.Context(), topic.ID))
	for _, name := range []string{"cache_bytes", "unreadable_messages_total", "repaired_batches_total", "refused_partitions"} {
		require.Zero(t, shown(name), name)
	}
}
