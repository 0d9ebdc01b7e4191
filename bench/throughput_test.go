package main

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Each client reads what the other wrote, so franz-go validates the prepared batches.
func TestClientsReadEachOthersRecords(t *testing.T) {
	on := &target{name: "A", addr: gatewaytest.Start(t)}
	for name, tc := range map[string]struct {
		partitions, workers, batch int
		records                    int64
	}{
		"workers without records":      {partitions: 4, workers: 4, batch: 1 << 20, records: 1},
		"more requests than in flight": {partitions: 2, workers: 1, batch: 1000, records: 203},
		"many partitions in a request": {partitions: 200, workers: 2, batch: 1000, records: 2001},
	} {
		t.Run(name, func(t *testing.T) {
			for _, pair := range [][2]client{{preparedClient{}, franzClient{}}, {franzClient{}, preparedClient{}}} {
				topic, err := freshTopic(t.Context(), on, tc.partitions)
				require.NoError(t, err)
				defer topic.drop(t.Context())
				w := workload{topic: topic.name, size: 100, batch: tc.batch, acks: acksAll}
				_, stored, err := fill(t.Context(), on, topic, pair[0], w, tc.records, tc.workers)
				require.NoError(t, err)
				require.Equal(t, tc.records, totalRecords(assign(stored, 1)[0]))
				consuming := phase{setup: pair[1].consumer, shares: assign(stored, tc.workers)}
				_, err = consuming.measure(t.Context(), on, w)
				require.NoError(t, err)
			}
		})
	}
}

func TestConsumersDoNotFinishWithoutAllRecords(t *testing.T) {
	on := &target{name: "A", addr: gatewaytest.Start(t)}
	topic, err := freshTopic(t.Context(), on, 1)
	require.NoError(t, err)
	defer topic.drop(t.Context())
	for _, c := range []client{franzClient{}, preparedClient{}} {
		consumer, err := c.consumer(t.Context(), on, workload{topic: topic.name}, []share{{partition: 0, records: 1}})
		require.NoError(t, err)
		defer consumer.close()
		interrupted, cancel := context.WithCancel(t.Context())
		cancel()
		require.ErrorIs(t, consumer.run(interrupted), context.Canceled)
	}
}

func TestPreparedBatchesRespectTheSizeLimit(t *testing.T) {
	for _, size := range []int{1, 100, 1 << 10, 64 << 10} {
		w := workload{size: size, batch: 200_000}
		records := make([]recordtest.Record, w.spans([]share{{records: 1 << 20 / int64(size)}})[0].records)
		for i := range records {
			records[i].Value = make([]byte, size)
		}
		require.LessOrEqual(t, len(recordtest.New(records...).Bytes()), w.batch)
	}
}

func TestPositionAdvancesOverWholeBatches(t *testing.T) {
	at := func(offset int64) []byte {
		batch := recordtest.Values("a", "b")
		batch.BaseOffset = offset
		return batch.Bytes()
	}
	p := position{next: 1}
	require.NoError(t, p.advance(append(append(at(0), at(2)...), at(4)[:30]...)))
	require.EqualValues(t, 4, p.next)
	require.EqualError(t, p.advance(at(5)), "records are missing: expected offset 4, got 2 records at offsets 5 to 6")
}
