//go:build synctests

package simulation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// longestPause returns how long a record has waited at most during an event. The producer has franz-go's defaults, but
// closes idle connections sooner. Otherwise restarts within seconds would leave it with a dead connection to every
// gateway, and it would back off once for each.
func (f failover) longestPause(event func()) time.Duration {
	client := f.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DefaultProduceTopic(probeTopic), kgo.ConnIdleTimeout(500*time.Millisecond))
	defer client.Close()
	running, stop := context.WithCancel(f.t.Context())
	defer stop()
	var producers sync.WaitGroup
	pauses := make([]time.Duration, probePartitions)
	for partition := range int32(probePartitions) {
		producers.Go(func() {
			for ; running.Err() == nil; time.Sleep(50 * time.Millisecond) {
				began := time.Now()
				assert.NoError(f.t, client.ProduceSync(f.t.Context(), &kgo.Record{Partition: partition}).FirstErr())
				pauses[partition] = max(pauses[partition], time.Since(began))
			}
		})
	}
	time.Sleep(time.Second)
	event()
	stop()
	producers.Wait()
	return slices.Max(pauses)
}

func TestRollingRestartPausesWritesForUnderASecond(t *testing.T) {
	for _, latency := range []time.Duration{100 * time.Microsecond, 5 * time.Millisecond} {
		t.Run(fmt.Sprint(latency), func(t *testing.T) {
			spec := sim.Spec{Mode: sim.Active, Gateways: 3, Iggy: iggytest.V010, Cluster: true, Latency: latency}
			withFailover(t, spec, func(f failover) {
				pause := f.longestPause(func() {
					for _, g := range f.Gateways {
						g.Stop()
						time.Sleep(time.Second)
						g.Start()
						f.Settle()
						time.Sleep(time.Second)
					}
				})
				f.t.Logf("the longest pause is %v", pause)
				require.Less(f.t, pause, time.Second)
			})
		})
	}
}
