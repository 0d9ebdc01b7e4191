package backup

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/storage/batchformat"
)

// The checker must agree with package record.
func FuzzBatchChecker(f *testing.F) {
	small := recordtest.Values("a").Batch(f).Bytes
	whole := slices.Concat(small, recordtest.Values(strings.Repeat("x", 10_000)).Batch(f).Bytes, small)
	f.Add(whole)
	for _, i := range []int{0, batchformat.AtLength, batchformat.AfterLength - 1, batchformat.AtMagic, batchformat.AtCRC, len(small), 9000, len(whole) - 1} {
		changed := bytes.Clone(whole)
		changed[i] ^= 0x81
		f.Add(changed)
		f.Add(whole[:i])
	}
	f.Fuzz(func(t *testing.T, segment []byte) {
		intact := true
		for rest := segment; intact && len(rest) > 0; {
			b, after, err := record.Parse(rest)
			intact, rest = err == nil && b.ValidCRC(), after
		}
		var c BatchChecker
		require.NoError(t, c.AddSegment(archive.Segment{Size: int64(len(segment))}, bytes.NewReader(segment)))
		require.Equal(t, intact, c.Damage() == nil)
	})
}

func TestCutOffArchiveIsNoDamagedBatch(t *testing.T) {
	batch := recordtest.Values("a").Batch(t).Bytes
	for length := range batch {
		var c BatchChecker
		require.ErrorIs(t, c.AddSegment(archive.Segment{Size: int64(len(batch))}, bytes.NewReader(batch[:length])), io.EOF)
		require.NoError(t, c.Damage())
	}
}
