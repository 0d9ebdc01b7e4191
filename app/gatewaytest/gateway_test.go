package gatewaytest_test

import (
	"context"
	"net"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/plugin"
)

func storage(backend, dir string) fx.Option {
	return gatewaytest.Config(func(c *app.Config) {
		c.Storage.Dir = dir
		if backend != "" {
			c.Storage.Backend = backend
		}
	})
}

func TestDirectorySelectsTheStoreOnlyWithDev(t *testing.T) {
	dev := gatewaytest.Dev()
	for name, c := range map[string]struct {
		options []fx.Option
		onDisk  bool
	}{
		"Dev first":             {[]fx.Option{dev, storage("", "store")}, true},
		"Dev last":              {[]fx.Option{storage("", "store"), dev}, true},
		"the default directory": {[]fx.Option{dev, storage("", app.DefaultConfig().Storage.Dir)}, true},
		"no directory":          {[]fx.Option{dev}, false},
		"memory by name":        {[]fx.Option{dev, storage("memory", "store")}, false},
		"without Dev":           {[]fx.Option{storage("", "store")}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			gatewaytest.Start(t, c.options...)
			files, err := os.ReadDir(".")
			require.NoError(t, err)
			require.Equal(t, c.onDisk, len(files) > 0)
		})
	}
}

// renaming is a decorator that marks the groups that it lists.
type renaming struct{ coordinator.Coordinator }

func (r renaming) List(ctx context.Context, f coordinator.Filter) []coordinator.Listing {
	listed := r.Coordinator.List(ctx, f)
	for i := range listed {
		listed[i].Group += " (decorated)"
	}
	return listed
}

func TestCoordinatorReplacesOnlyThatOfTheList(t *testing.T) {
	fake := gatewaytest.Coordinator(&coordinatortest.Fake{
		ListFunc: func(context.Context, coordinator.Filter) []coordinator.Listing {
			return []coordinator.Listing{{Group: "orders", State: coordinator.Stable}}
		},
	})
	decorator := plugin.New("renaming", plugin.CoordinatorDecorator(func(next coordinator.Coordinator) coordinator.Coordinator {
		return renaming{next}
	}))
	without := gateway.Without(kmsg.DeleteTopics)
	standard := gatewaytest.Plugins(gateway.Plugins(without))
	for name, options := range map[string][]fx.Option{
		"before the list": {fake, standard},
		"after the list":  {standard, fake},
		"a fixed one":     {fake, gatewaytest.Plugins(gateway.Core(), gateway.Handlers(without), memory.Module, gateway.Backend())},
		"none":            {fake, gatewaytest.Plugins(gateway.Core(), gateway.Handlers(without), gateway.Backend())},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client := admin(t, gatewaytest.Start(t, append(options, decorator)...))
			groups, err := client.ListGroups(t.Context())
			require.NoError(t, err)
			require.Equal(t, []string{"orders (decorated)"}, groups.Groups())
			versions, err := client.ApiVersions(t.Context())
			require.NoError(t, err)
			require.NoError(t, versions.Sorted()[0].Err)
			_, served := versions.Sorted()[0].KeyMaxVersion(kmsg.DeleteTopics.Int16())
			require.False(t, served)
		})
		t.Run(name+", with fx.Decorate", func(t *testing.T) {
			t.Parallel()
			again := fx.Decorate(func(c coordinator.Coordinator) coordinator.Coordinator { return renaming{c} })
			client := admin(t, gatewaytest.Start(t, append(options, decorator, again, fx.RecoverFromPanics())...))
			groups, err := client.ListGroups(t.Context())
			require.NoError(t, err)
			require.Equal(t, []string{"orders (decorated) (decorated)"}, groups.Groups())
			_, err = client.DeleteTopics(t.Context(), "orders")
			require.Error(t, err, "the list has no such API")
		})
	}
}

func TestRestartKeepsAddressesAndData(t *testing.T) {
	for name, dir := range map[string]string{"in memory": "", "on disk": t.TempDir()} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var second, registryURL string
			gw := gatewaytest.Run(t, gatewaytest.Dev(), storage("", dir),
				gatewaytest.Listener("second", server.ListenerConfig{}, &second), gatewaytest.Registry(&registryURL))
			client, err := kgo.NewClient(kgo.SeedBrokers(gw.Addr()), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("orders"))
			require.NoError(t, err)
			defer client.Close()
			produce := func() int64 {
				record, err := client.ProduceSync(t.Context(), kgo.StringRecord("order")).First()
				require.NoError(t, err)
				return record.Offset
			}
			registry, err := sr.NewClient(sr.URLs(registryURL))
			require.NoError(t, err)
			created, err := registry.CreateSchema(t.Context(), "orders-value", sr.Schema{Schema: `"string"`})
			require.NoError(t, err)
			require.EqualValues(t, 0, produce())

			gw.Stop()
			_, err = net.Dial("tcp", gw.Addr())
			require.Error(t, err)
			gw.Restart()
			require.EqualValues(t, 1, produce())
			gw.Restart()
			require.EqualValues(t, 2, produce())

			ends, err := admin(t, second).ListEndOffsets(t.Context(), "orders")
			require.NoError(t, err)
			require.EqualValues(t, 3, ends["orders"][0].Offset)
			schema, err := registry.SchemaByID(t.Context(), created.ID)
			require.NoError(t, err)
			require.Equal(t, `"string"`, schema.Schema)
		})
	}
}
