package e2e

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

// Large batches are sent from the Iggy backend's cache, and small ones beside them are copied.
func TestFetchFromTheCacheOfIggy(t *testing.T) {
	t.Parallel()
	var store backend.Backend
	addr := gatewaytest.Start(t, gatewaytest.Iggy(iggytest.StandIn(t).Address(), "kafka"), fx.Populate(&store))
	topic, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 3})
	require.NoError(t, err)
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionEpoch, req.Topics = 12, -1, []kmsg.FetchRequestTopic{{Topic: "t"}}
	var stored []string // two batches in each partition
	for i, value := range []string{strings.Repeat("a", 100_000), "b", strings.Repeat("c", 100_000)} {
		at := backend.Partition{Topic: topic.ID, Index: int32(i)}
		for range 2 {
			require.NoError(t, store.Append(t.Context(), []backend.Append{{Partition: at, Batch: recordtest.Values(value).Batch(t)}})[0].Err)
		}
		batches, _, err := store.Read(t.Context(), backend.Read{Partition: at, MaxBytes: 1 << 20})
		require.NoError(t, err)
		require.Eventually(t, func() bool {
			_, err := store.Bounds(t.Context(), at) // nothing is lent while they are outdated
			lent, ok := fastpath.Of(store).Ranges(t.Context(), rangelog.Request{Partition: at, MaxBytes: 1 << 20})
			if ok {
				lent.Close()
			}
			return err == nil && ok == (value != "b")
		}, time.Minute, time.Millisecond)
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = at.Index, 1<<20
		stored, req.Topics[0].Partitions = append(stored, string(batches)), append(req.Topics[0].Partitions, p)
	}

	conn, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	defer conn.Close()
	client, half := rawclient.New(conn, "test"), len(stored[0])/2
	for maxBytes, want := range map[int32][]string{
		1 << 20: stored,
		350_000: {stored[0], stored[1], stored[2][:half]},
		1:       {stored[0][:half], "", ""},
	} {
		req.MaxBytes = maxBytes
		resp, err := client.Call(req)
		require.NoError(t, err)
		for i, p := range resp.(*kmsg.FetchResponse).Topics[0].Partitions {
			require.Zero(t, p.ErrorCode)
			require.EqualValues(t, 2, p.HighWatermark)
			require.True(t, want[i] == string(p.RecordBatches), "partition %d within %d bytes", i, maxBytes)
		}
	}
}
