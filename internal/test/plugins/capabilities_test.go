//go:build synctests && linux

package plugins

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/storage"
	"github.com/iggykafka/gateway/internal/test/generatedtest"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

//go:generate go test -run ^TestCapabilitiesInEffect -update .

// wiring is the parts of a gateway that have optional capabilities.
type wiring struct {
	fx.In
	Backend     backend.Backend
	Coordinator coordinator.Coordinator
	Table       *dispatch.Table
	Share       *share.Service
}

// inEffect names the capabilities that requests use.
func (w wiring) inEffect() []string {
	overlaps, _ := w.Table.Overlap(kmsg.Produce.Int16())
	names := slices.DeleteFunc(storage.Capabilities(w.Backend), func(name string) bool {
		return name == storage.OverlappingProduce && !overlaps ||
			name == storage.ZeroCopyFetch && len(w.Table.Chain(kmsg.Fetch.Int16())) > 0
	})
	for name, has := range map[string]bool{
		"consumer groups":   coordinates[coordinator.ConsumerGroups](w),
		"streams groups":    coordinates[coordinator.StreamsGroups](w),
		"persistent groups": coordinates[coordinator.Persistent](w),
		"share groups":      w.Share != nil,
	} {
		if has {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func coordinates[T any](w wiring) bool {
	_, ok := coordinator.As[T](w.Coordinator)
	return ok
}

// lockedBuffer receives the log of a simulated gateway.
type lockedBuffer struct {
	mu sync.Mutex
	bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.Buffer.Write(p)
}

// simulated starts a gateway, and returns its capabilities and the fields of the log lines about them.
func simulated(t *testing.T, spec sim.Spec) (names, logged []string) {
	var log lockedBuffer
	spec.Log = &log
	spec.Modules = append(spec.Modules, fx.Invoke(func(w wiring) { names = w.inEffect() }))
	t.Run("simulated", func(t *testing.T) { sim.Run(t, func(t *testing.T) { sim.Start(t, spec) }) })
	for line := range strings.Lines(log.String()) {
		if _, fields, ok := strings.Cut(line, "a plugin turns off capabilities"); ok {
			logged = append(logged, strings.TrimSpace(fields))
		}
	}
	return names, logged
}

// A failed type assertion turns a capability off without an error, so this test lists them all.
// After an intended change, run it with -update. Only Linux has sendfile for the embedded store.
func TestCapabilitiesInEffect(t *testing.T) {
	t.Parallel()
	setups := [][]string{{"Setup", "Capabilities"}}
	for _, store := range []string{"memory", "embedded"} {
		for _, groups := range []string{"memory", "durable"} {
			gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
				c.Storage.Backend, c.Storage.Dir, c.Groups.Coordinator = store, t.TempDir(), groups
			}), fx.Invoke(func(w wiring) {
				setups = append(setups, []string{fmt.Sprintf("%s, %s coordinator", store, groups), strings.Join(w.inEffect(), ", ")})
			}))
		}
	}
	for _, server := range []sim.Spec{{Iggy: iggytest.V08}, {Iggy: iggytest.V09}, {Iggy: iggytest.V09, Cluster: true}, {Iggy: iggytest.V010}} {
		for _, server.Mode = range []sim.Mode{sim.Single, sim.Standby, sim.Active} {
			names, logged := simulated(t, server)
			setups = append(setups, []string{fmt.Sprintf("Iggy %s, cluster=%t, %s", server.Iggy, server.Cluster, server.Mode), strings.Join(slices.Concat(names, logged), ", ")})
		}
	}

	decorator := plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return tracedBackend{next, "p", new(events)} })
	middleware := plugin.AroundAll(func(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		return next(ctx)
	})
	accept := func(context.Context, handler.Call, *plugin.Record) error { return nil }
	all, _ := simulated(t, sim.Spec{Iggy: iggytest.V09})
	plugins := [][]string{{"Plugin, on Iggy 0.9", "Turns off", "Logged"}}
	for _, p := range []struct {
		kind   string
		module fx.Option
	}{
		{"backend decorator", plugin.New("p", decorator)},
		{"concurrent backend decorator", plugin.New("p", plugin.Concurrent, decorator)},
		{"coordinator decorator", plugin.New("p", plugin.CoordinatorDecorator(func(next coordinator.Coordinator) coordinator.Coordinator { return plainCoordinator{next} }))},
		{"middleware", plugin.New("p", middleware)},
		{"concurrent middleware for share groups", plugin.New("p", plugin.Concurrent, plugin.ShareGroups, middleware)},
		{"Produce filter", plugin.New("p", plugin.Filter{Topics: []string{"*"}, Produce: accept})},
		{"Fetch filter", plugin.New("p", plugin.Filter{Topics: []string{"*"}, Fetch: accept})},
	} {
		kept, logged := simulated(t, sim.Spec{Iggy: iggytest.V09, Modules: []sim.Module{p.module}})
		off := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(kept, name) })
		plugins = append(plugins, []string{p.kind, strings.Join(off, ", "), strings.Join(logged, " ")})
	}
	generatedtest.File(t, "testdata/capabilities.txt", generatedtest.Table(setups)+"\n"+generatedtest.Table(plugins))
}
