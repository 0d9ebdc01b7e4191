package record_test

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/storage/batchformat"
)

// transactionalBatch returns a batch of a transaction at offset 100, with one record for
// each value.
func transactionalBatch(t testing.TB, codec record.Codec, values ...[]byte) record.Batch {
	t.Helper()
	var build record.Builder
	build.Begin(nil, record.Start{BaseOffset: 100, BaseTimestamp: 5000, Codec: codec})
	for i, value := range values {
		build.Add(&record.Record{OffsetDelta: int32(i), TimestampDelta: int64(i), Value: value})
	}
	var header kmsg.RecordBatch
	require.NoError(t, header.ReadFrom(build.Finish(-1)))
	header.PartitionLeaderEpoch, header.ProducerID, header.ProducerEpoch, header.FirstSequence = 3, 7, 2, 40
	header.Attributes |= 0x10
	header.CRC = int32(crc32.Checksum(header.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	b, _, err := record.Parse(header.AppendTo(nil))
	require.NoError(t, err)
	return b
}

func unlimitedRewriter() *record.Rewriter {
	return &record.Rewriter{Limit: 1 << 20, Reserve: func(int64) error { return nil }}
}

func TestRewriteKeepsOffsetsAndProducer(t *testing.T) {
	long := func(c byte) []byte { return bytes.Repeat([]byte{c}, 300) }
	w := unlimitedRewriter()
	for codec := record.None; codec <= record.Zstd; codec++ {
		b := transactionalBatch(t, codec, long('a'), long('b'), long('c'), long('d'))
		require.Equal(t, codec, b.Codec())
		for name, c := range map[string]struct {
			edits []record.Edit
			want  []string // offset, timestamp and first byte
		}{
			"change one":      {[]record.Edit{0, 0, record.Changed, 0}, []string{"100 5000 a", "101 5001 b", "102 5002 X", "103 5003 d"}},
			"remove the ends": {[]record.Edit{record.Removed, 0, 0, record.Removed}, []string{"101 5001 b", "102 5002 c"}},
			"remove all":      {[]record.Edit{record.Removed, record.Removed, record.Removed, record.Removed}, nil},
		} {
			out, err := w.Rewrite(t.Context(), b, func(r *record.Record) (record.Edit, error) {
				if c.edits[r.OffsetDelta] == record.Changed {
					r.Value = long('X')
				}
				return c.edits[r.OffsetDelta], nil
			})
			require.NoError(t, err, name)
			got, rest, err := record.Parse(out)
			require.NoError(t, err)
			require.Empty(t, rest)
			require.True(t, got.ValidCRC())
			require.True(t, got.Transactional())
			require.Equal(t, []any{int64(100), int64(103), int32(3), int64(7), int16(2), int32(40)},
				[]any{got.BaseOffset, got.LastOffset(), got.LeaderEpoch, got.ProducerID, got.ProducerEpoch, got.BaseSequence}, name)
			var records []string
			require.NoError(t, got.Read(t.Context(), math.MaxInt32, func(r *record.Record) error {
				records = append(records, fmt.Sprintf("%d %d %c", 100+r.OffsetDelta, got.BaseTimestamp+r.TimestampDelta, r.Value[0]))
				return nil
			}))
			require.Equal(t, c.want, records, name)
			if c.want != nil {
				require.Equal(t, codec, got.Codec(), name)
			}
		}
		out, err := w.Rewrite(t.Context(), b, func(*record.Record) (record.Edit, error) { return record.Unchanged, nil })
		require.NoError(t, err)
		require.Nil(t, out)
	}
}

func TestRewriteIsBounded(t *testing.T) {
	unreachable := func(*record.Record) (record.Edit, error) { return 0, errors.New("a record was read") }
	for codec := record.Gzip; codec <= record.Zstd; codec++ {
		b := transactionalBatch(t, codec, make([]byte, 2<<20))
		w := unlimitedRewriter()
		_, err := w.Rewrite(t.Context(), b, unreachable)
		require.ErrorIs(t, err, record.ErrTooLong)

		errBudget := errors.New("no memory")
		w.Limit, w.Reserve = 4<<20, func(total int64) error {
			if total > b.DecoderMemory()+1<<20 {
				return errBudget
			}
			return nil
		}
		_, err = w.Rewrite(t.Context(), b, unreachable)
		require.ErrorIs(t, err, errBudget)
	}

	small := transactionalBatch(t, record.None, []byte("a"))
	_, err := unlimitedRewriter().Rewrite(t.Context(), small, func(r *record.Record) (record.Edit, error) {
		r.Value = make([]byte, 2<<20)
		return record.Changed, nil
	})
	require.ErrorIs(t, err, record.ErrTooLong)
}

func TestRewriteReservesInFewSteps(t *testing.T) {
	const records = 1000
	b := transactionalBatch(t, record.LZ4, slices.Repeat([][]byte{make([]byte, 500)}, records)...)
	for _, size := range []int{100, 500, 1000} {
		var totals []int64 // from the first record on
		w := unlimitedRewriter()
		w.SharedBudget = true
		_, err := w.Rewrite(t.Context(), b, func(r *record.Record) (record.Edit, error) {
			w.Reserve = func(total int64) error {
				totals = append(totals, total)
				return nil
			}
			r.Value = make([]byte, size)
			return record.Changed, nil
		})
		require.NoError(t, err)
		require.LessOrEqual(t, len(totals), 5)
		slices.Reverse(totals)
		buffers := totals[0]
		require.Greater(t, buffers, int64(records*(2*500+4*size)))
		require.Equal(t, []int64{buffers, buffers + batchformat.EncoderBytes, buffers}, totals[:3], "the encoder counts only while it runs")
	}
}

// A caller may reserve the difference between two totals, or refuse a batch whose total is too large.
func TestRewriteTotalsGrowAndIgnoreEarlierBatches(t *testing.T) {
	totalsOf := func(w *record.Rewriter, b record.Batch) (totals []int64) {
		w.Reserve = func(total int64) error {
			totals = append(totals, total)
			return nil
		}
		_, err := w.Rewrite(t.Context(), b, func(*record.Record) (record.Edit, error) { return record.Changed, nil })
		require.NoError(t, err)
		require.NotEmpty(t, totals)
		require.IsNonDecreasing(t, totals)
		return totals
	}
	for _, codec := range []record.Codec{record.None, record.LZ4} {
		small := transactionalBatch(t, codec, make([]byte, 500))
		used := unlimitedRewriter()
		totalsOf(used, transactionalBatch(t, codec, make([]byte, 500_000)))
		require.Equal(t, totalsOf(unlimitedRewriter(), small), totalsOf(used, small))
	}
}

func TestRewriteReservesNothingForRemovedRecords(t *testing.T) {
	w := unlimitedRewriter()
	w.Reserve = func(total int64) error {
		require.Less(t, total, int64(1000))
		return nil
	}
	b := transactionalBatch(t, record.None, []byte("kept"), make([]byte, 500_000))
	out, err := w.Rewrite(t.Context(), b, func(r *record.Record) (record.Edit, error) {
		if string(r.Value) == "kept" {
			return record.Unchanged, nil
		}
		return record.Removed, nil
	})
	require.NoError(t, err)
	require.NotEmpty(t, out)
}

// A new checksum must not hide that the old one was wrong.
func TestRewriteRefusesCorruptBatch(t *testing.T) {
	b := transactionalBatch(t, record.None, []byte("value"))
	b.Bytes[len(b.Bytes)-2]++
	_, err := unlimitedRewriter().Rewrite(t.Context(), b, func(*record.Record) (record.Edit, error) { return record.Changed, nil })
	require.ErrorIs(t, err, record.ErrCorrupt)
}

// Whatever can be read can be rewritten, and the result has the same records.
func FuzzRewrite(f *testing.F) {
	for codec := record.None; codec <= record.Zstd; codec++ {
		f.Add(transactionalBatch(f, codec, make([]byte, 200), nil, []byte("x")).Bytes)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b, _, err := record.Parse(bytes.Clone(data))
		if err != nil {
			return
		}
		b.SetCreateTime(0) // corrects the CRC
		var before, after []string
		out, err := unlimitedRewriter().Rewrite(t.Context(), b, func(r *record.Record) (record.Edit, error) {
			before = append(before, fmt.Sprint(*r))
			return record.Edit(len(before) % 2), nil
		})
		if err != nil || out == nil {
			return
		}
		b, _, err = record.Parse(out)
		require.NoError(t, err)
		require.True(t, b.ValidCRC())
		require.NoError(t, b.Read(t.Context(), math.MaxInt32, func(r *record.Record) error {
			after = append(after, fmt.Sprint(*r))
			return nil
		}))
		require.Equal(t, before, after)
	})
}
