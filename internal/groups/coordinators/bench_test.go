//go:build unix

package coordinators

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// closer is a backend that the benchmark can open again.
type closer interface {
	backend.Backend
	Close() error
}

// BenchmarkLeftovers measures a start, a scan for expired offsets and a listing, with the groups that jobs have left
// behind, and a groups.memory_budget of 32 MiB. Run it with -benchtime 1x; see bench/README.md.
func BenchmarkLeftovers(b *testing.B) {
	for _, n := range []int{100_000, 500_000, 1_000_000} {
		b.Run(fmt.Sprint("embedded/", n), func(b *testing.B) {
			cfg := embedded.DefaultConfig()
			cfg.Dir = b.TempDir()
			measureLeftovers(b, n, func() closer { return openEmbedded(b, cfg) })
		})
		b.Run(fmt.Sprint("iggy/", n), func(b *testing.B) {
			server := iggytest.Real(b, iggytest.At(iggytest.V010), iggytest.NoFsync())
			measureLeftovers(b, n, func() closer { return openIggy(b, server) })
		})
	}
}

func openEmbedded(b *testing.B, cfg embedded.Config) *embedded.Store {
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(b, err)
	store := embedded.New(cfg, catalog, embedded.Options{})
	require.NoError(b, store.Start(b.Context()))
	b.Cleanup(func() { _ = store.Close() }) // the first one is closed already
	return store
}

func measureLeftovers(b *testing.B, n int, open func() closer) {
	store, now := open(), time.Now()
	addLeftovers(b, store, n, stateOfALeftGroup(b), func(i int) time.Time { return now.Add(time.Duration(i-n) * time.Second / 10) })
	require.NoError(b, store.Close())
	runtime.GC()
	base := liveHeap()
	phase := func(name string, work func()) {
		cpu, peak := observe(work)
		b.ReportMetric(float64(cpu.Microseconds())/1000, name+"-cpu-ms")
		b.ReportMetric((peak-base)/(1<<20), name+"-heap-MiB")
	}
	var c *durable.Coordinator
	var scan func()
	phase("start", func() { c, scan = loadGroups(b, open(), 32<<20) })
	phase("scan", scan)
	phase("list", func() { b.ReportMetric(float64(len(c.List(b.Context(), coordinator.Filter{}))), "listed") })
	b.ReportMetric(0, "ns/op")
}

// observe returns the CPU time of the process during work, and its highest live heap during and after it.
func observe(work func()) (cpu time.Duration, peak float64) {
	done := make(chan struct{})
	var sampler sync.WaitGroup
	sampler.Go(func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(20 * time.Millisecond):
				peak = max(peak, liveHeap())
			}
		}
	})
	began := cpuTime()
	work()
	cpu = cpuTime() - began
	close(done)
	sampler.Wait()
	runtime.GC()
	return cpu, max(peak, liveHeap())
}

// liveHeap returns the bytes that the last garbage collection has found alive.
func liveHeap() float64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return float64(sample[0].Value.Uint64())
}

func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for wrong arguments
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
