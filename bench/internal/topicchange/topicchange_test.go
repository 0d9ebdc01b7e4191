//go:build synctests

package topicchange

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/sim"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// changes are made to one topic, in this order.
var changes = []string{"create", "alter", "grow", "delete"}

// allocated returns the least number of bytes that the gateways and the fake Iggy allocate for each change.
func allocated(t *testing.T, topics, partitions int) map[string]uint64 {
	samples := map[string][]uint64{}
	sim.Run(t, func(t *testing.T) {
		d, ctx := sim.Start(t, sim.Spec{Mode: sim.Active, Gateways: 3, Log: io.Discard}), t.Context()
		b := d.Controller().Backend()
		for i := range topics {
			_, err := b.CreateTopic(ctx, backend.NewTopic{Name: fmt.Sprint("other-", i), Partitions: int32(partitions)})
			require.NoError(t, err)
		}
		time.Sleep(3 * time.Second) // until they are fenced
		measure := func(name string, change func() error) {
			var before, after runtime.MemStats
			synctest.Wait()
			runtime.ReadMemStats(&before)
			require.NoError(t, change())
			time.Sleep(10 * time.Millisecond) // until all gateways have it
			runtime.ReadMemStats(&after)
			samples[name] = append(samples[name], after.TotalAlloc-before.TotalAlloc)
		}
		for range 7 { // periodic work can fall into every second sample, so only the minimum leaves it out
			var topic backend.Topic
			measure("create", func() (err error) {
				topic, err = b.CreateTopic(ctx, backend.NewTopic{Name: "changing", Partitions: 3})
				return err
			})
			measure("alter", func() error {
				return b.AlterTopic(ctx, topic.ID, func(map[string]string) (map[string]string, error) {
					return map[string]string{"max.message.bytes": "1000"}, nil
				})
			})
			measure("grow", func() error { return b.GrowTopic(ctx, topic.ID, 6) })
			measure("delete", func() error { return b.DeleteTopic(ctx, topic.ID) })
		}
	})
	least := map[string]uint64{}
	for name, all := range samples {
		least[name] = slices.Min(all)
	}
	return least
}

// Work on each partition costs about 500 bytes, and the test allows 200. Both deployments are large, because the
// deeper trees of the first 1,000 partitions alone cost about 250 bytes for each.
func TestOtherPartitionsCostLittle(t *testing.T) {
	few, many := allocated(t, 2, 500), allocated(t, 2, 1500)
	for _, change := range changes {
		require.Less(t, many[change], few[change]+2000*200, "bytes allocated to %s a topic", change)
	}
}
