package message_test

import (
	"bytes"
	"fmt"
	"math"
	"strings"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func codecHeader(value ...byte) []byte {
	return iggcon.GetHeadersBytes([]iggcon.HeaderEntry{{
		Key: iggcon.HeaderKey{Kind: iggcon.String, Value: []byte("kafka.c")}, Value: iggcon.HeaderValue{Kind: iggcon.Raw, Value: value},
	}})
}

// goldenBatch shows the message of a compressed batch with one record.
func goldenBatch(t *testing.T, d *datadriven.TestData) string {
	var codec int
	d.ScanArgs(t, "codec", &codec)
	b := batchOf([]message.Record{parseRecord(t, d.Input)}).From(7, 1, 0).Compressed(record.Codec(codec))
	if d.HasArg("transactional") {
		b = b.Transactional()
	}
	m := fromBatch(t, b.Batch(t))[0]
	raw := wire(t, &m)
	got := unwire(t, raw)
	return "message\n" + show(&m) + "bytes " + abbreviated(raw) + "\nrecord\n" + readBack(&got) + served(t, got)
}

// served shows the codec in which consumers get many copies of a message.
func served(t *testing.T, m message.Message) string {
	messages := make([]message.Message, 100)
	for i := range messages {
		messages[i], m.Header.Offset = m, m.Header.Offset+1
	}
	return fmt.Sprintf("served with codecs %d\n", codecsOf(t, message.Batcher{ProducerCodec: true}, messages))
}

// codecsOf returns the codec of each batch that b builds.
func codecsOf(t *testing.T, b message.Batcher, messages []message.Message) (got []record.Codec) {
	out, _ := b.Append(nil, messages, message.Want{MaxBytes: math.MaxInt32})
	require.Len(t, recordsOf(t, out), len(messages))
	for len(out) > 0 {
		batch, rest, err := record.Parse(out)
		require.NoError(t, err)
		got, out = append(got, batch.Codec()), rest
	}
	return got
}

func TestBatcherProducerCodec(t *testing.T) {
	t.Parallel()
	var batches []record.Batch
	for _, codec := range []record.Codec{record.Zstd, record.Zstd, record.None, record.Gzip, record.Snappy, record.LZ4} {
		batches = append(batches, recordtest.Values(strings.Repeat("one", 99), strings.Repeat("two", 99)).Compressed(codec).Batch(t))
	}
	log := polled(t, batches...)
	require.Equal(t, []record.Codec{record.Zstd, record.None, record.Gzip, record.Snappy, record.LZ4}, codecsOf(t, message.Batcher{ProducerCodec: true}, log))
	require.Equal(t, []record.Codec{record.Zstd, record.None}, codecsOf(t, message.Batcher{ProducerCodec: true}, log[3:6]), "from within a batch")
	require.Equal(t, []record.Codec{record.None}, codecsOf(t, message.Batcher{}, log))
	require.Equal(t, []record.Codec{record.LZ4}, codecsOf(t, message.Batcher{Codec: record.LZ4}, log))
}

// Whatever the codecs and the limit, consumers get every record once.
func TestBatcherProducerCodecGivesEveryRecord(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var batches []record.Batch
		for range rapid.IntRange(1, 4).Draw(t, "batches") {
			batches = append(batches, parse(t, batchOf(drawRecords(t)).Compressed(rapid.SampledFrom(codecs).Draw(t, "codec"))))
		}
		log := polled(t, batches...)
		plain, _ := new(message.Batcher).Append(nil, log, message.Want{MaxBytes: math.MaxInt32})
		b, all := message.Batcher{ProducerCodec: true}, []byte(nil)
		w := message.Want{AtLeastOne: true, MaxBytes: rapid.SampledFrom([]int{0, 500, 5000, math.MaxInt32}).Draw(t, "max bytes")}
		for len(log) > 0 {
			var done message.Batched
			all, done = b.Append(all, log, w)
			require.True(t, done.Records == 1 || done.Records > 1 && done.Bytes <= w.MaxBytes, "%+v", done)
			log, w.From = log[done.Messages:], done.Next
		}
		require.Equal(t, recordsOf(t, plain), recordsOf(t, all))
	})
}

func TestSameRecord(t *testing.T) {
	t.Parallel()
	convert := func(codec record.Codec, sequence int32, key, value string) message.Message {
		return fromBatch(t, recordtest.New(recordtest.Record{Key: []byte(key), Value: []byte(value)}).From(7, 1, sequence).Compressed(codec).Batch(t))[0]
	}
	sent := convert(record.Zstd, 0, "k", "v")
	stamped := message.WithWriterEpoch([]message.Message{sent}, message.Writer{Epoch: 1})[0]
	for _, stored := range []message.Message{sent, stamped, convert(record.None, 0, "k", "v")} {
		require.True(t, message.SameRecord(&stored, &sent))
	}
	bare := message.Message{Header: sent.Header, Payload: sent.Payload}
	for _, stored := range []message.Message{bare, convert(record.Zstd, 1, "k", "v"), convert(record.None, 0, "x", "v"), convert(record.Zstd, 0, "k", "x")} {
		require.False(t, message.SameRecord(&stored, &sent))
	}
}

// A Converter that is reused builds the same messages as a new one.
func TestConverterReuse(t *testing.T) {
	t.Parallel()
	var c message.Converter
	rapid.Check(t, func(t *rapid.T) {
		batch := batchOf(drawRecords(t)).From(7, 1, 0).Compressed(rapid.SampledFrom(codecs).Draw(t, "codec"))
		if rapid.Bool().Draw(t, "transactional") {
			batch = batch.Transactional()
		}
		b := parse(t, batch)
		if rapid.Bool().Draw(t, "fails first") {
			_, err := c.Convert(t.Context(), b, message.Limits{MaxRecordBytes: math.MaxInt32})
			require.ErrorIs(t, err, message.ErrTooLarge)
		}
		got, err := c.Convert(t.Context(), b, roomy)
		require.NoError(t, err)
		require.Equal(t, fromBatch(t, b), got)
	})
}

func TestRecordsWithoutProducerGetDistinctIDs(t *testing.T) {
	t.Parallel()
	var c message.Converter
	b, seen := mixed(500).Batch(t), map[message.ID]bool{}
	for range 3 {
		messages, err := c.Convert(t.Context(), b, roomy)
		require.NoError(t, err)
		for _, m := range messages {
			seen[m.Header.Id] = true
		}
	}
	require.Len(t, seen, 1500)
}

func TestNativeNamesBecomeValidUTF8(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		parts := rapid.SliceOfN(rapid.SampledFrom([]string{"a", "é", "\uFFFD", "\xff", "\xc3", "\xa9"}), 1, 8).Draw(t, "key")
		key := []byte(strings.Join(parts, ""))
		m := native(0, "payload", 1)
		m.UserHeaders = iggcon.GetHeadersBytes([]iggcon.HeaderEntry{{
			Key: iggcon.HeaderKey{Kind: iggcon.Raw, Value: key}, Value: iggcon.HeaderValue{Kind: iggcon.Raw, Value: []byte("v")},
		}})
		var r message.Record
		require.NoError(t, message.Decode(&m, &r))
		require.Equal(t, bytes.ToValidUTF8(key, []byte("\uFFFD")), r.Headers[0].Name)
	})
}
