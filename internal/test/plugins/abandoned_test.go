package plugins

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/rawclient"
	"github.com/iggykafka/gateway/plugin"
)

func TestAbandonedConnectionStoresNoRejectedBatch(t *testing.T) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) { rejectAndSendLate(t, gatewaytest.Start(t)) })
	t.Run("middleware", func(t *testing.T) {
		rejectAndSendLate(t, gatewaytest.Start(t, plugin.New("pass", plugin.Around(passProduce))))
	})
	iggytest.EachOf(t, []iggytest.Version{iggytest.V08, iggytest.V09, iggytest.V010}, func(t *testing.T, start iggytest.Start) {
		rejectAndSendLate(t, gatewaytest.Start(t, gatewaytest.Iggy(start(t).Address(), "abandoned")))
	})
}

func rejectAndSendLate(t *testing.T, addr string) {
	createTopics(t, addr, "t")
	var offset int64
	connect := func() func(epoch int16, sequence int32) error {
		conn, err := rawclient.Dial(addr, "producer")
		require.NoError(t, err)
		t.Cleanup(func() { conn.Close() })
		return func(epoch int16, sequence int32) error {
			batch := recordtest.Values("v").From(7, epoch, sequence).Bytes()
			resp, err := conn.Call(&kmsg.ProduceRequest{Version: 8, Acks: -1, Topics: []kmsg.ProduceRequestTopic{
				{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}},
			}})
			if err != nil {
				return err
			}
			result := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
			offset = result.BaseOffset
			return kerr.ErrorForCode(result.ErrorCode)
		}
	}
	abandoned := connect()
	require.NoError(t, abandoned(0, 0))
	current := connect()
	require.ErrorIs(t, current(0, 2), kerr.OutOfOrderSequenceNumber)
	require.Error(t, abandoned(0, 1))
	require.Error(t, abandoned(0, 2))
	require.NoError(t, current(1, 0))
	require.EqualValues(t, 1, offset)
}
