package message_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// text is size bytes that compress about as well as JSON does.
func text(r *rand.Rand, size int) []byte {
	words := []string{`{"id":`, `"name":"`, `"amount":`, `true,`, `null,`, `"},`, "2026-11-29", "0123456789", "customer", "order"}
	var v []byte
	for len(v) < size {
		v = append(v, words[r.IntN(len(words))]...)
		v = append(v, byte(r.IntN(256)))
	}
	return v[:size]
}

func sized(n, size int, key string) recordtest.Batch {
	r := rand.New(rand.NewPCG(1, 2))
	b := recordtest.New()
	for range n {
		one := recordtest.Record{Value: text(r, size)}
		if key != "" {
			one.Key = []byte(key)
		}
		b.Records = append(b.Records, one)
	}
	return b
}

// eachWorkload runs a benchmark for batches of 1,000 records.
func eachWorkload(b *testing.B, run func(*testing.B, recordtest.Batch)) {
	for _, size := range []int{100, 1 << 10} {
		for _, key := range []string{"", "customer-4711"} {
			for _, codec := range codecs {
				b.Run(fmt.Sprintf("size=%d/key=%t/codec=%d", size, key != "", codec), func(b *testing.B) {
					b.ReportAllocs()
					b.SetBytes(int64(1000 * size))
					run(b, sized(1000, size, key).From(1, 0, 0).Compressed(codec))
				})
			}
		}
	}
}

func BenchmarkFromBatch(b *testing.B) {
	eachWorkload(b, func(b *testing.B, records recordtest.Batch) {
		batch := records.Batch(b)
		var converter message.Converter
		for b.Loop() {
			_, err := converter.Convert(context.Background(), batch, roomy)
			require.NoError(b, err)
		}
	})
}

// polled returns the messages of batches as a poll from offset 0 returns them.
func polled(t require.TestingT, batches ...record.Batch) (messages []message.Message) {
	for _, b := range batches {
		messages = append(messages, fromBatch(t, b)...)
	}
	for i := range messages {
		m := &messages[i]
		m.Header.Offset, m.Header.Timestamp, m.UserHeaders = uint64(i), serverTime, bytes.Clone(m.UserHeaders)
	}
	return messages
}

func BenchmarkBatcher(b *testing.B) {
	eachWorkload(b, func(b *testing.B, records recordtest.Batch) {
		messages := polled(b, records.Batch(b))
		batcher := message.Batcher{ProducerCodec: true}
		out := make([]byte, 0, 4<<20)
		for b.Loop() {
			_, done := batcher.Append(out, messages, message.Want{MaxBytes: cap(out)})
			require.Equal(b, 1000, done.Records)
		}
	})
}
