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

	"github.com/stretchr/testify/require"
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
	"github.com/iggykafka/gateway/internal/storage/fastpath"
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
	sharesProduce, _ := w.Table.SharedSyncs(kmsg.Produce.Int16())
	sharesCommits, _ := w.Table.SharedSyncs(kmsg.OffsetCommit.Int16())
	names := slices.DeleteFunc(storage.Capabilities(w.Backend), func(name string) bool {
		return name == fastpath.OverlappingProduce && !overlaps ||
			name == fastpath.SharedProduceSyncs && !sharesProduce ||
			name == fastpath.SharedCommitSyncs && !sharesCommits ||
			name == fastpath.ZeroCopyFetch && len(w.Table.Chain(kmsg.Fetch.Int16())) > 0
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
	generatedtest.File(t, "testdata/capabilities.txt", generatedtest.Table(setups))
}

// Each fast path of each store is either in effect behind a wrapper, or the log names it as lost.
func TestFastPathsBehindWrappers(t *testing.T) {
	t.Parallel()
	decorator := plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return tracedBackend{next, "p", new(events)} })
	middleware := plugin.AroundAll(func(ctx context.Context, _ handler.Call, _ kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
		return next(ctx)
	})
	groups := plugin.CoordinatorDecorator(func(next coordinator.Coordinator) coordinator.Coordinator { return plainCoordinator{next} })
	accept := func(context.Context, handler.Call, *plugin.Record) error { return nil }
	const (
		overlap, reads, produceSyncs = fastpath.OverlappingProduce, fastpath.ConcurrentReads, fastpath.SharedProduceSyncs
		zeroCopy, attached           = fastpath.ZeroCopyFetch, fastpath.AttachedEntries
	)
	wrappers := map[string]struct {
		parts []any
		off   []string
	}{
		"backend decorator":                      {[]any{decorator}, []string{overlap, reads, produceSyncs, zeroCopy, attached}},
		"concurrent backend decorator":           {[]any{plugin.Concurrent, decorator}, []string{zeroCopy, attached}},
		"coordinator decorator":                  {[]any{groups}, nil},
		"middleware":                             {[]any{middleware}, []string{overlap, produceSyncs, zeroCopy, "share groups"}},
		"concurrent middleware for share groups": {[]any{plugin.Concurrent, plugin.ShareGroups, middleware}, []string{produceSyncs, zeroCopy}},
		"Produce filter":                         {[]any{plugin.Filter{Topics: []string{"*"}, Produce: accept}}, []string{overlap, produceSyncs}},
		"Fetch filter":                           {[]any{plugin.Filter{Topics: []string{"*"}, Fetch: accept}}, []string{zeroCopy}},
	}
	onIggy := []string{overlap, reads, fastpath.SharedCommitSyncs, zeroCopy, attached}
	for name, store := range map[string]struct {
		spec  sim.Spec
		paths []string
	}{
		// A simulated disk has no sendfile.
		"embedded": {
			sim.Spec{Embedded: true, Configure: func(c *app.Config) { c.Storage.Sync = true }},
			[]string{overlap, produceSyncs, fastpath.SharedCommitSyncs, attached},
		},
		"Iggy":      {sim.Spec{Iggy: iggytest.V010}, onIggy},
		"scale-out": {sim.Spec{Iggy: iggytest.V010, Mode: sim.Active}, onIggy},
	} {
		all, logged := simulated(t, store.spec)
		require.Subset(t, all, store.paths, "%s, behind the gateway's own wrappers", name)
		require.Empty(t, logged, name)
		for kind, wrapper := range wrappers {
			store.spec.Modules = []sim.Module{plugin.New("p", wrapper.parts...)}
			kept, logged := simulated(t, store.spec)
			want := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return slices.Contains(wrapper.off, name) })
			require.Equal(t, want, kept, "%s on %s", kind, name)
			for _, path := range store.paths {
				named := slices.ContainsFunc(logged, func(line string) bool {
					return strings.Contains(line, `"plugin": "p"`) && strings.Contains(line, path)
				})
				require.Equal(t, !slices.Contains(kept, path), named, "%s on %s: %s in %v", kind, name, path, logged)
			}
		}
	}
}
