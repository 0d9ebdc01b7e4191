package migration

import (
	"crypto/rand"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
	"github.com/iggykafka/gateway/internal/replication/migrate/salvage"
)

// This file checks that partitions share their requests, so that a distant source costs few round trips.

func TestCommandsDoNotFetchForEachPartition(t *testing.T) {
	t.Parallel()
	const topics, partitions = 20, 5
	var fetches atomic.Int64
	source := start(t, editing("count", func(*kmsg.FetchRequest, *kmsg.FetchResponse) { fetches.Add(1) }))
	p := newPair(t, source, startTarget(t)).same()
	var records []*kgo.Record
	for i := range topics {
		name := fmt.Sprint("topic-", i)
		source.Create(t, name, partitions, "cleanup.policy=compact")
		for partition := range int32(partitions) {
			records = append(records, migratetest.Numbered(name, partition, 0, 1)...)
		}
	}
	source.Produce(t, records...)

	for _, topic := range p.plan().Topics {
		require.Positive(t, topic.TargetBytes)
	}
	require.Less(t, fetches.Load(), int64(topics), "plan")
	p.run()
	fetches.Store(0)
	require.True(t, p.status().Safe)
	require.Less(t, fetches.Swap(0), int64(topics), "status")
	_, err := p.finish()
	require.NoError(t, err)
	require.Less(t, fetches.Load(), int64(topics*partitions/2), "finish")
}

func TestChecksOfTargetAndSaveShareFetches(t *testing.T) {
	t.Parallel()
	const partitions = 100
	var fetches atomic.Int64
	counting := editing("count", func(*kmsg.FetchRequest, *kmsg.FetchResponse) { fetches.Add(1) })
	source := start(t, counting)
	source.Create(t, "orders", partitions)
	produceToEach := func(first int) {
		var records []*kgo.Record
		for partition := range int32(partitions) {
			records = append(records, migratetest.Numbered("orders", partition, first, 2)...)
		}
		source.Produce(t, records...)
	}
	produceToEach(0)
	translated, mirror := newPair(t, source, start(t, counting)), newPair(t, source, startTarget(t, counting)).same()
	translated.run()
	mirror.run()
	mirror.mustPromote()

	fetches.Store(0)
	require.True(t, translated.status().Safe)
	require.Less(t, fetches.Swap(0), int64(partitions/2), "status")
	translated.mustFinish()
	require.Less(t, fetches.Swap(0), int64(partitions/2), "finish")

	produceToEach(2)
	saved := map[int32][]int64{}
	_, err := with(mirror, mirror.target.Client, func(m *migrate.Migration) (*salvage.Result, error) {
		return m.Save(t.Context(), func(p cluster.Partition, r *cluster.Record) error {
			saved[p.Index] = append(saved[p.Index], r.Offset)
			return nil
		})
	})
	require.NoError(t, err)
	require.Less(t, fetches.Load(), int64(partitions+partitions/2), "save reads only the missing records one partition at a time")
	for partition := range int32(partitions) {
		require.Equal(t, []int64{2, 3}, saved[partition])
	}
}

func clusterOf(t *testing.T, side *migratetest.Side) *cluster.Cluster {
	c, err := cluster.New(side.Client, cluster.Options{Name: "source", Timeout: migratetest.Patience})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c.WithRetryLimit(1)
}

func ordersRef(index int32) cluster.Ref {
	return cluster.Ref{Partition: cluster.Partition{Topic: "orders", Index: index}}
}

// Each batch exceeds its partition's first limit, and together they exceed a response.
func TestSharedScanSkipsNoPartition(t *testing.T) {
	eachBackend(t, func(t *testing.T, side *migratetest.Side) {
		const partitions = 12
		side.Create(t, "orders", partitions)
		value := make([]byte, 500_000)
		_, _ = rand.Read(value)
		ranges := []cluster.Range{{From: cluster.Read{Ref: ordersRef(partitions)}, End: 1}} // it does not exist
		var visited, want []int32
		for i := range int32(partitions) {
			side.Produce(t, &kgo.Record{Topic: "orders", Partition: i, Value: value})
			want = append(want, i)
			ranges = append(ranges, cluster.Range{From: cluster.Read{Ref: ordersRef(i)}, End: 1, Visit: func(*cluster.Record) bool {
				visited = append(visited, i)
				return true
			}})
		}
		ranges[1].End = 2 // beyond the log

		errs := clusterOf(t, side).ScanEach(t.Context(), ranges, cluster.Committed)
		require.ElementsMatch(t, want, visited)
		require.ErrorIs(t, errs[0], cluster.ErrNoTopic)
		require.ErrorIs(t, errs[1], cluster.ErrStalled)
		require.Equal(t, make([]error, partitions-1), errs[2:])
	})
}

func TestEpochEndsShareARequest(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	side := start(t, editing("deny", func(_ *kmsg.OffsetForLeaderEpochRequest, resp *kmsg.OffsetForLeaderEpochResponse) {
		requests.Add(1)
		resp.Topics[0].Partitions[0].ErrorCode = kerr.TopicAuthorizationFailed.Code
	}))
	side.Create(t, "orders", 4)
	var lookups []*cluster.EpochLookup
	for i := range int32(4) {
		side.Produce(t, migratetest.Numbered("orders", i, 0, int(i))...)
		lookups = append(lookups, &cluster.EpochLookup{Ref: ordersRef(i)})
	}
	clusterOf(t, side).LookUpEpochEnds(t.Context(), lookups)
	require.EqualValues(t, 1, requests.Load())
	require.ErrorIs(t, lookups[0].Err, kerr.TopicAuthorizationFailed)
	for _, l := range lookups[1:] {
		require.NoError(t, l.Err)
		require.EqualValues(t, l.Index, l.End)
	}
}

func TestBoundsEndAtTheFirstFailedRequest(t *testing.T) {
	t.Parallel()
	var requests atomic.Int64
	side := start(t, editing("deny", func(_ *kmsg.ListOffsetsRequest, resp *kmsg.ListOffsetsResponse) {
		requests.Add(1)
		resp.Topics[0].Partitions[0].ErrorCode = kerr.TopicAuthorizationFailed.Code
	}))
	_, err := side.Admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
	require.NoError(t, err)
	_, err = clusterOf(t, side).Bounds(t.Context(), []cluster.Partition{{Topic: "orders"}})
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)
	require.EqualValues(t, 1, requests.Load())
}
