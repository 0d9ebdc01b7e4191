package deleterecords_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/handlers/deleterecords"
)

const syncTime = time.Second

// syncing is a store in which each deletion waits for a sync, and that of partition 1 fails.
type syncing struct {
	backend.Backend
	sharesSyncs bool
}

func (s syncing) Concurrency(backend.Logs) backend.Concurrency {
	return backend.Concurrency{Commits: s.sharesSyncs}
}

func (syncing) Topic(context.Context, string) (backend.Topic, error) {
	return backend.Topic{Partitions: 3}, nil
}

func (syncing) DeleteRecords(_ context.Context, p backend.Partition, before int64) (int64, error) {
	time.Sleep(syncTime)
	if p.Index == 1 {
		return -1, backend.ErrOffsetOutOfRange
	}
	return before, nil
}

func TestPartitionsShareSyncsIfCommitsDo(t *testing.T) {
	for sharesSyncs, syncs := range map[bool]int{true: 1, false: 3} {
		synctest.Test(t, func(t *testing.T) {
			req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
				Topic:      "t",
				Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 5}, {Partition: 1, Offset: 6}, {Partition: 2, Offset: 7}},
			}}}
			began := time.Now() // of the test's own clock
			resp, err := deleterecords.New(syncing{sharesSyncs: sharesSyncs}).Handle(t.Context(), handler.Call{}, req)
			require.NoError(t, err)
			require.Equal(t, syncs, int(time.Since(began)/syncTime))
			require.Equal(t, []kmsg.DeleteRecordsResponseTopicPartition{
				{LowWatermark: 5}, {Partition: 1, LowWatermark: -1, ErrorCode: kerr.OffsetOutOfRange.Code}, {Partition: 2, LowWatermark: 7},
			}, resp.(*kmsg.DeleteRecordsResponse).Topics[0].Partitions)
		})
	}
}
