package listoffsets_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/handlers/listoffsets"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

func TestIsolationLevels(t *testing.T) {
	s := embeddedtest.Open(t)
	topic, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "a", Partitions: 1})
	require.NoError(t, err)
	p := backend.Partition{Topic: topic.ID}
	require.NoError(t, s.Append(t.Context(), []backend.Append{{Partition: p, Batch: recordtest.Values("plain").At(100).Batch(t)}})[0].Err)
	require.NoError(t, txntest.Append(t, s, p, recordtest.Values("open").At(200).From(7, 0, 0)).Err)

	offset := func(level int8, timestamp int64) int64 {
		req := kmsg.NewPtrListOffsetsRequest()
		req.Version, req.IsolationLevel = 8, level
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "a", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp}}}}
		resp, err := listoffsets.New(s).Handle(t.Context(), handler.Call{}, req)
		require.NoError(t, err)
		result := resp.(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		require.Zero(t, result.ErrorCode)
		return result.Offset
	}
	for timestamp, want := range map[int64][2]int64{-1: {2, 1}, -2: {0, 0}, -3: {1, -1}, 100: {0, 0}, 101: {1, -1}} {
		require.Equal(t, want, [2]int64{offset(0, timestamp), offset(1, timestamp)}, "timestamp %d", timestamp)
	}
	_, err = s.DeleteRecords(t.Context(), p, 2)
	require.NoError(t, err)
	require.Equal(t, [2]int64{2, 2}, [2]int64{offset(1, -2), offset(1, -1)}, "the open transaction starts below the log start offset")
}
