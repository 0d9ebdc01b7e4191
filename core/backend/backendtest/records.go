package backendtest

import (
	"encoding/binary"
	"testing"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
)

// Record is a record as a consumer sees it.
type Record struct {
	Offset     int64
	Timestamp  int64 // ms since the epoch
	Key, Value []byte
	Headers    []kmsg.Header
}

// Records decodes the records of whole batches. It fails the test unless the batches are valid and in offset order.
func Records(t testing.TB, b []byte) []Record {
	t.Helper()
	var all []Record
	next := int64(0)
	for _, batch := range split(t, b) {
		require.GreaterOrEqual(t, batch.BaseOffset, next)
		next = batch.LastOffset() + 1
		plain, err := decompress(batch.Bytes[record.HeaderSize:], batch.Codec())
		require.NoError(t, err)
		for range batch.Count {
			// The length in front does not count itself.
			size, n := binary.Varint(plain)
			require.Positive(t, n)
			var r kmsg.Record
			require.NoError(t, r.ReadFrom(plain[:n+int(size)]))
			plain = plain[n+int(size):]
			out := Record{
				Offset: batch.BaseOffset + int64(r.OffsetDelta), Timestamp: batch.BaseTimestamp + r.TimestampDelta64,
				Key: r.Key, Value: r.Value, Headers: r.Headers,
			}
			if batch.LogAppendTime() {
				out.Timestamp = batch.MaxTimestamp
			}
			all = append(all, out)
		}
		require.Empty(t, plain)
	}
	return all
}

// decompress avoids franz-go's zstd decoder, whose finalizer is fatal if it was used in a synctest bubble.
func decompress(data []byte, codec record.Codec) ([]byte, error) {
	if codec != record.Zstd {
		return kgo.DefaultDecompressor().Decompress(data, kgo.CompressionCodecType(codec))
	}
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer decoder.Close()
	return decoder.DecodeAll(data, nil)
}
