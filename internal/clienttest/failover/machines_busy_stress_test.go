//go:build stress && clients && linux

package failover

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/test/machinetest"
)

// TestStressBusyMachines overloads the setup of docs/tasks/cluster.md for KAFKA_GATEWAY_TEST_MINUTES (default 3), and keeps every core
// busy. Nothing fails, so no gateway may take over from another. With TMPDIR on a simulated volume, the machines share that slow disk.
func TestStressBusyMachines(t *testing.T) {
	programs := machinetest.FindPrograms(t)
	machinetest.Run(t, machinetest.Subnet, func(n *machinetest.Network) {
		s := site{machinetest.StartCluster(n, programs), t}
		s.createTopic(topic, 12, "segment.bytes=8388608", "retention.bytes=8388608")
		writer := s.newClient(kgo.DefaultProduceTopic(topic), kgo.MaxBufferedBytes(32<<20))
		before := s.roles()

		minutes := time.Duration(setting(t, "KAFKA_GATEWAY_TEST_MINUTES", 3)) * time.Minute // #nosec G115 -- a small number
		ctx, cancel := context.WithTimeout(t.Context(), minutes)
		defer cancel()
		var busy sync.WaitGroup
		for range runtime.NumCPU() {
			busy.Go(func() {
				for ctx.Err() == nil {
					numbered(0, 1<<10)
				}
			})
		}
		var stored atomic.Int64
		for ctx.Err() == nil {
			writer.Produce(t.Context(), kgo.SliceRecord(numbered(0, 1<<10)), func(_ *kgo.Record, err error) {
				assert.NoError(t, err)
				stored.Add(1)
			})
		}
		require.NoError(t, writer.Flush(t.Context()))
		busy.Wait()

		t.Logf("%d records of 1 KiB", stored.Load())
		require.Equal(t, before, s.roles())
		for _, h := range s.Hosts {
			assert.NotRegexp(t, `\blease\b`, h.Gateway.Output(), "a takeover may have been reversed")
		}
	})
}

// roles has the node IDs of the controller, and of each partition's leader.
type roles struct {
	controller int32
	leaders    map[int32]int32
}

func (s site) roles() roles {
	client := s.newClient()
	defer client.Close()
	metadata, err := kadm.NewClient(client).Metadata(s.t.Context(), topic)
	require.NoError(s.t, errors.Join(err, metadata.Topics.Error()))
	r := roles{metadata.Controller, map[int32]int32{}}
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) { r.leaders[p.Partition] = p.Leader })
	return r
}
