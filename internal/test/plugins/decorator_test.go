package plugins

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/plugin"
)

// tracedBackend has no Unwrap method.
type tracedBackend struct {
	backend.Backend
	name  string
	trace *events
}

func (b tracedBackend) CreateTopic(ctx context.Context, t backend.NewTopic) (backend.Topic, error) {
	b.trace.add(b.name)
	return b.Backend.CreateTopic(ctx, t)
}

type plainCoordinator struct{ coordinator.Coordinator }

func decorating(name string, trace *events) fx.Option {
	return plugin.New(name,
		plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return tracedBackend{next, name, trace} }),
		func() plugin.CoordinatorDecorator {
			return func(next coordinator.Coordinator) coordinator.Coordinator { return plainCoordinator{next} }
		})
}

func TestDecoratorsStackAndKeepCapabilities(t *testing.T) {
	t.Parallel()
	var (
		trace events
		store backend.Backend
	)
	addr := gatewaytest.Start(t, decorating("z", &trace), decorating("a", &trace), decorating("m", &trace), fx.Populate(&store))
	createTopics(t, addr, "t")
	require.Equal(t, []string{"z", "a", "m"}, trace.all())
	_, ok := backend.As[backend.Mirrors](store)
	require.True(t, ok)
	outermost, _ := backend.As[tracedBackend](store)
	require.Equal(t, "z", outermost.name)
	_, ok = backend.As[io.Reader](store)
	require.False(t, ok)
}

type deadBackend struct{ backend.Backend }

func (deadBackend) Healthy(context.Context) error { return errors.New("disk is gone") }

type deadCoordinator struct{ coordinator.Coordinator }

func (deadCoordinator) Healthy(context.Context) error { return errors.New("groups are gone") }

// The backend is also one that a plugin has registered by name.
func TestReadinessSeesThroughDecorators(t *testing.T) {
	t.Parallel()
	dead := plugin.New("dead", func(p embedded.Params) chosen.Out {
		return chosen.Out{Candidate: chosen.Candidate{Name: "dead", Make: func() (backend.Backend, error) {
			return deadBackend{embedded.ProvideInMemory(p)}, nil
		}}}
	})
	var url string
	gatewaytest.Start(t, gatewaytest.Admin(&url), gatewaytest.Coordinator(deadCoordinator{&coordinatortest.Fake{}}),
		gatewaytest.Config(func(c *app.Config) { c.Storage.Backend = "dead" }),
		dead, decorating("a", new(events)), decorating("b", new(events)))
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get(url + "/readyz")
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
	require.Equal(t, "not ready\nstore: disk is gone\ncoordinator: groups are gone\n", string(body))
}
