package message_test

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/alloctest"
)

var layouts = []driver.Layout{v08.Layout{}, codec.Layout{}}

// envelopeHeader ends the user headers of a message that has an envelope.
const envelopeHeader = "\x02\x0e\x00\x00\x00kafka.envelope\x01\x01\x00\x00\x00\x01"

// requireSameRun compares the direct conversion of a batch with FromBatch, WithWriterEpoch and
// driver.Encode, which is how released gateways made their requests.
func requireSameRun(t require.TestingT, layout driver.Layout, b record.Batch, limits message.Limits, w message.Writer) {
	messages, wantErr := message.FromBatch(context.Background(), nil, b, limits)
	source := b
	source.Bytes = bytes.Clone(b.Bytes)
	got, envelopes, err := driver.EncodeBatch(context.Background(), layout, source, limits)
	if wantErr != nil {
		require.EqualError(t, err, wantErr.Error())
		return
	}
	require.NoError(t, err)
	defer got.Release()
	clear(source.Bytes) // the run must not alias it
	for i := range messages {
		if bytes.HasSuffix(messages[i].UserHeaders, []byte(envelopeHeader)) {
			envelopes--
		}
	}
	require.Zero(t, envelopes, "the count of envelopes is wrong")
	require.Len(t, got.Entries, len(messages))

	if _, marker := b.Marker(); marker || b.ProducerID < 0 {
		seen := map[message.ID]bool{}
		for i := range messages { // the ids are random
			messages[i].Header.Id, seen[got.ID(i)] = got.ID(i), true
		}
		require.Len(t, seen, len(messages))
	}
	if b.LogAppendTime() && b.MaxTimestamp > 0 && b.MaxTimestamp < 1<<50 {
		got.SetAppendTime(b.MaxTimestamp + 1)
		for i := range messages {
			messages[i].Header.OriginTimestamp += 1000
		}
	}
	if limits.WriterEpoch {
		got.Stamp(message.Writer{Epoch: math.MaxUint64, Journal: math.MaxUint64}) // an earlier attempt
		got.Stamp(w)
		messages = message.WithWriterEpoch(messages, w)
	}
	want := driver.Encode(layout, messages)
	defer want.Release()
	require.True(t, bytes.Equal(want.Bytes, got.Bytes), "the bytes differ")
	require.True(t, slices.Equal(want.Entries, got.Entries), "the entries differ")
	for i, m := range got.Messages() {
		require.Equal(t, messages[i], m)
		require.True(t, message.SameRecord(&messages[i], &m))
	}
}

func TestStreamMakesTheSameBytesAsFromBatch(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		batch := batchOf(drawRecords(t)).Compressed(rapid.SampledFrom(codecs).Draw(t, "codec"))
		kind := rapid.SampledFrom([]string{"plain", "idempotent", "transactional", "marker"}).Draw(t, "kind")
		if kind != "plain" {
			batch = batch.From(rapid.Int64Min(0).Draw(t, "producer"), rapid.Int16Min(0).Draw(t, "epoch"), rapid.Int32Min(0).Draw(t, "sequence"))
		}
		if kind == "transactional" {
			batch = batch.Transactional()
		}
		b := parse(t, batch)
		if kind == "marker" {
			marker := record.Marker{ProducerID: b.ProducerID, ProducerEpoch: b.ProducerEpoch, Commit: rapid.Bool().Draw(t, "commit"), CoordinatorEpoch: 3}
			b = marker.Batch(rapid.SampledFrom([]int64{recordtest.Time, 0, -1}).Draw(t, "time"))
		} else if rapid.Bool().Draw(t, "log append time") {
			b.SetLogAppendTime(recordtest.Time)
		}
		limits := roomy
		limits.WriterEpoch = rapid.Bool().Draw(t, "writer epoch")
		limits.MaxBytes = rapid.SampledFrom([]int64{math.MaxInt64, math.MaxInt64, math.MaxInt64, 1000}).Draw(t, "max bytes")
		w := message.Writer{Journal: rapid.Uint64().Draw(t, "journal"), Epoch: rapid.Uint64().Draw(t, "writer")}
		requireSameRun(t, rapid.SampledFrom(layouts).Draw(t, "layout"), b, limits, w)
	})
}

// A compressed batch outgrows its first buffer several times, and the last one is too large
// for a pool.
func TestRunGrows(t *testing.T) {
	t.Parallel()
	b := recordtest.New()
	for size := 1; size <= 16<<20; size *= 8 {
		b.Records = append(b.Records, recordtest.Record{Value: bytes.Repeat([]byte{byte(len(b.Records))}, size)})
	}
	requireSameRun(t, v08.Layout{}, parse(t, b.Compressed(record.LZ4)), roomy, message.Writer{})
}

func TestRunHoldsLittleMoreThanItNeeds(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1 << 20, 1 << 10, 100_000, 1 << 12, 1<<12 + 1} {
		run := driver.Encode(v08.Layout{}, []message.Message{{Payload: make([]byte, size)}})
		require.LessOrEqual(t, cap(run.Bytes), len(run.Bytes)*5/4)
		require.Greater(t, run.Cost(), int64(len(run.Bytes)))
		run.Release()
	}
}

func FuzzStream(f *testing.F) {
	for _, c := range codecs {
		f.Add(mixed(8).From(7, 1, 0).Transactional().Compressed(c).Bytes(), true)
	}
	f.Add(mixed(8).Bytes(), false)
	f.Add(record.Marker{ProducerID: 7, ProducerEpoch: 1}.Batch(recordtest.Time).Bytes, true)
	f.Fuzz(func(t *testing.T, raw []byte, stamps bool) {
		if len(raw) >= record.HeaderSize {
			recordtest.Seal(raw)
		}
		b, _, err := record.Parse(raw)
		if err != nil {
			return
		}
		for _, layout := range layouts {
			requireSameRun(t, layout, b, message.Limits{MaxRecordBytes: 1 << 20, MaxBytes: 8 << 20, WriterEpoch: stamps}, message.Writer{Journal: 1, Epoch: 2})
		}
	})
}

func TestStreamAllocations(t *testing.T) {
	limits := roomy
	limits.WriterEpoch = true
	eachBatch(t, func(t *testing.T, batch func(int) record.Batch) {
		alloctest.Constant(t, func(n int) func() {
			b, run := batch(n), driver.NewRun(v08.Layout{})
			return func() {
				run.Bytes, run.Entries = run.Bytes[:0], run.Entries[:0]
				_, err := message.Stream(t.Context(), run, b, limits)
				require.True(t, err == nil && len(run.Entries) == n)
			}
		})
	})
}

// BenchmarkEncodeBatch measures the way from a batch to the bytes of a request.
func BenchmarkEncodeBatch(b *testing.B) {
	for _, stamps := range []bool{false, true} {
		b.Run(fmt.Sprint("writer=", stamps), func(b *testing.B) {
			eachWorkload(b, func(b *testing.B, records recordtest.Batch) {
				batch, limits := records.Batch(b), roomy
				limits.WriterEpoch = stamps
				for b.Loop() {
					run, _, err := driver.EncodeBatch(context.Background(), v08.Layout{}, batch, limits)
					require.NoError(b, err)
					if stamps {
						run.Stamp(message.Writer{Epoch: 1})
					}
					run.Release()
				}
			})
		})
	}
}
