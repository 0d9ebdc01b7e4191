package record_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestRecompress(t *testing.T) {
	t.Parallel()
	codecs := []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4, record.Zstd}
	// Longer than a block of snappy and of LZ4.
	source := recordtest.Values("first", strings.Repeat("abcdefg", 20_000), "last").From(7, 2, 40)
	plain := source.Batch(t)
	for _, from := range codecs {
		for _, to := range codecs {
			name := fmt.Sprint(from, " to ", to)
			b := source.Compressed(from).Batch(t)
			got, err := record.Recompress(t.Context(), b, to, 1<<20)
			require.NoError(t, err, name)
			require.Equal(t, to, got.Codec(), name)
			require.True(t, got.ValidCRC(), name)

			records, err := kgo.DefaultDecompressor().Decompress(got.Bytes[record.HeaderSize:], kgo.CompressionCodecType(to))
			require.NoError(t, err, name)
			require.Equal(t, plain.Bytes[record.HeaderSize:], records, "%s, as a client decodes it", name)
			back, err := record.Recompress(t.Context(), got, record.None, len(plain.Bytes))
			require.NoError(t, err, name)
			require.Equal(t, plain, back, name)

			for _, limit := range []int{0, record.HeaderSize, len(got.Bytes) - 1} {
				_, err = record.Recompress(t.Context(), b, to, limit)
				require.ErrorIs(t, err, record.ErrTooLong, "%s, limit %d", name, limit)
			}
		}
	}
}

func TestRecompressErrors(t *testing.T) {
	t.Parallel()
	source := recordtest.Values(strings.Repeat("x", 1000)).Compressed(record.Gzip)
	b := source.Batch(t)
	_, err := record.Recompress(t.Context(), b, 7, 1<<20)
	require.ErrorIs(t, err, record.ErrInvalid)

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = record.Recompress(cancelled, b, record.Zstd, 1<<20)
	require.ErrorIs(t, err, context.Canceled)

	b.Bytes = b.Bytes[:len(b.Bytes)-5]
	_, err = record.Recompress(t.Context(), b, record.Zstd, 1<<20)
	require.ErrorIs(t, err, record.ErrInvalid)
}
