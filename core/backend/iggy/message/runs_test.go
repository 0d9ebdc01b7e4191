package message_test

import (
	"math"
	"slices"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// drawRun draws a gateway's messages that have the same user headers, at least in part.
func drawRun(t *rapid.T) []message.Message {
	count := rapid.IntRange(1, 6).Draw(t, "count")
	layout := rapid.IntRange(0, 7).Draw(t, "layout")
	switch layout {
	case 0:
		return slices.Repeat([]message.Message{unreadable(0)}, count)
	case 1:
		marker := record.Marker{ProducerID: 7, ProducerEpoch: 1, Commit: true}.Batch(recordtest.Time)
		return slices.Repeat(fromBatch(t, marker), count)
	}
	b := recordtest.New()
	for range count {
		r := recordtest.Record{
			Value:     rapid.SliceOfN(rapid.Byte(), 1, 80).Draw(t, "value"),
			Timestamp: recordtest.Time + rapid.SampledFrom([]int64{0, 0, 1, 100_000}).Draw(t, "time"),
		}
		switch layout {
		case 2:
			r.Key, r.Headers = []byte("key"), []kmsg.Header{{Key: "name", Value: []byte("value")}}
		case 3:
			r.Value = nil
		case 4:
			r.Key = []byte{} // needs an envelope
		case 5:
			r.Timestamp = -1000 // needs a header
		}
		b.Records = append(b.Records, r)
	}
	if rapid.Bool().Draw(t, "transactional") {
		b = b.From(7, 1, 0).Transactional()
	}
	return fromBatch(t, parse(t, b.Compressed(rapid.SampledFrom([]record.Codec{record.None, record.Snappy}).Draw(t, "codec"))))
}

// withDistinctHeaders returns copies of messages, each with its own user header that readers ignore.
func withDistinctHeaders(messages []message.Message) []message.Message {
	messages = slices.Clone(messages)
	for i := range messages {
		messages[i].UserHeaders = slices.Concat(messages[i].UserHeaders, iggcon.GetHeadersBytes([]iggcon.HeaderEntry{{
			Key:   iggcon.HeaderKey{Kind: iggcon.String, Value: []byte("ignored")},
			Value: iggcon.HeaderValue{Kind: iggcon.Raw, Value: []byte{byte(i)}},
		}}))
	}
	return messages
}

// Batcher does not decode each message of a run with the same user headers. The batches must
// be the same as if it did.
func TestBatcherTreatsRunsLikeSingleMessages(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		messages := slices.Concat(rapid.SliceOfN(rapid.Custom(drawRun), 1, 8).Draw(t, "runs")...)
		offset := uint64(0)
		for i := range messages {
			offset += rapid.SampledFrom([]uint64{1, 1, 1, 1, 1, 1, 3, math.MaxInt32}).Draw(t, "step")
			messages[i].Header.Offset, messages[i].Header.Timestamp = offset, serverTime
		}
		b := message.Batcher{
			BatchBytes:    rapid.SampledFrom([]int{0, 200}).Draw(t, "batch bytes"),
			ProducerCodec: rapid.Bool().Draw(t, "producer codec"),
			LogAppendTime: rapid.Bool().Draw(t, "log append time"),
		}
		w := message.Want{
			From:       rapid.Int64Range(0, 4).Draw(t, "from"),
			MaxBytes:   rapid.SampledFrom([]int{0, 200, 500, 1 << 20, 1 << 20}).Draw(t, "max bytes"),
			AtLeastOne: rapid.Bool().Draw(t, "at least one"),
		}
		want, wantDone := b.Append(nil, withDistinctHeaders(messages), w)
		got, done := b.Append(nil, messages, w)
		require.Equal(t, wantDone, done)
		require.Equal(t, string(want), string(got))
	})
}

func TestBatcherGivesNativeRunsTheirOwnTimes(t *testing.T) {
	t.Parallel()
	messages := []message.Message{native(0, "a", 10_000), native(1, "b", 10_000), native(2, "c", 10_007)}
	for appendTime, shift := range map[bool]int64{true: 0, false: -5000} {
		b := message.Batcher{LogAppendTime: appendTime}
		out, _ := b.Append(nil, messages, message.Want{MaxBytes: 1000})
		require.Equal(t, []logged{
			{0, message.Record{Timestamp: 10_000 + shift, Value: []byte("a")}},
			{1, message.Record{Timestamp: 10_000 + shift, Value: []byte("b")}},
			{2, message.Record{Timestamp: 10_007 + shift, Value: []byte("c")}},
		}, recordsOf(t, out))
	}
}
