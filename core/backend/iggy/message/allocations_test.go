package message_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/alloctest"
)

// mixed returns a batch whose records take turns at every layout of a message.
func mixed(n int) recordtest.Batch {
	var many []kmsg.Header
	for i := range 20 {
		many = append(many, kmsg.Header{Key: fmt.Sprint("header ", i), Value: []byte("value")})
	}
	b := recordtest.New()
	for i := range n {
		key, value := fmt.Append(nil, "key ", i), []byte(strings.Repeat(fmt.Sprint("value ", i), 10))
		kinds := []recordtest.Record{
			{Value: value},
			{Key: key, Value: value},
			{Key: key},
			{Key: key, Value: value, Headers: many[:2]},
			{Value: value, Headers: many},
			{Value: value, Headers: []kmsg.Header{many[0], many[0]}},
			{Key: []byte{}, Value: value},
			{Value: value, Timestamp: -1000 - int64(i)},
		}
		b.Records = append(b.Records, kinds[i%len(kinds)])
	}
	return b
}

// eachBatch runs a test for each codec and each kind of producer.
func eachBatch(t *testing.T, test func(t *testing.T, batch func(n int) record.Batch)) {
	for name, producer := range map[string]func(recordtest.Batch) recordtest.Batch{
		"plain":         func(b recordtest.Batch) recordtest.Batch { return b },
		"transactional": func(b recordtest.Batch) recordtest.Batch { return b.From(7, 1, 0).Transactional() },
	} {
		for _, codec := range codecs {
			t.Run(fmt.Sprintf("%s/codec=%d", name, codec), func(t *testing.T) {
				test(t, func(n int) record.Batch { return producer(mixed(n)).Compressed(codec).Batch(t) })
			})
		}
	}
}

func TestConverterAllocations(t *testing.T) {
	eachBatch(t, func(t *testing.T, batch func(int) record.Batch) {
		alloctest.Constant(t, func(n int) func() {
			var c message.Converter
			b := batch(n)
			return func() {
				messages, err := c.Convert(t.Context(), b, roomy)
				require.True(t, err == nil && len(messages) == n)
			}
		})
	})
}

func TestWriterEpochAllocations(t *testing.T) {
	alloctest.Constant(t, func(n int) func() {
		messages := fromBatch(t, mixed(n).Batch(t))
		return func() { require.True(t, len(message.WithWriterEpoch(messages, message.Writer{Epoch: 1})) == n) }
	})
}

func TestBatcherAllocations(t *testing.T) {
	check := func(t *testing.T, log func(n int) []message.Message) {
		alloctest.Constant(t, func(n int) func() {
			b, messages, out := message.Batcher{ProducerCodec: true}, log(n), make([]byte, 0, 1<<20)
			return func() {
				_, done := b.Append(out, messages, message.Want{MaxBytes: cap(out)})
				require.True(t, done.Records == n)
			}
		})
	}
	eachBatch(t, func(t *testing.T, batch func(int) record.Batch) {
		check(t, func(n int) []message.Message { return polled(t, batch(n)) })
	})
	// Every record has a batch of its own, and is followed by a marker.
	for _, codec := range codecs {
		t.Run(fmt.Sprintf("short transactions/codec=%d", codec), func(t *testing.T) {
			one := recordtest.Values(strings.Repeat("value", 50)).From(7, 1, 0).Transactional().Compressed(codec).Batch(t)
			marker := record.Marker{ProducerID: 7, ProducerEpoch: 1, Commit: true}.Batch(recordtest.Time)
			check(t, func(n int) []message.Message { return polled(t, slices.Repeat([]record.Batch{one, marker}, n/2)...) })
		})
	}
	t.Run("native", func(t *testing.T) {
		check(t, func(n int) (messages []message.Message) {
			for i := range n {
				m := native(int64(i), "payload", 1_800_000_000_000)
				m.UserHeaders = iggcon.GetHeadersBytes([]iggcon.HeaderEntry{{
					Key:   iggcon.HeaderKey{Kind: iggcon.Raw, Value: fmt.Append([]byte{0xff, 0xfe}, i)},
					Value: iggcon.HeaderValue{Kind: iggcon.Raw, Value: []byte("v")},
				}})
				messages = append(messages, m)
			}
			return messages
		})
	})
}
