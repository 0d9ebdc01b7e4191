package reader

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
)

// half is the size of a batch of which two make the smallest range.
const half = MinRange / 2

// newRanges returns a log in a real file, with batches of two records and of these sizes, from offset 10 on.
func newRanges(t *testing.T, sizes ...int) (f *fixture, batches []record.Batch) {
	f = newFixtureOn(t, vfs.Default, t.TempDir())
	f.recent = true
	for i, size := range sizes {
		batches = append(batches, sized(t, int64(10+2*i), size))
	}
	f.add(0, batches...)
	return f, batches
}

// rangeSize returns the size of a range, or 0 if there is none.
func (f *fixture) rangeSize(offset int64, maxBytes int) int {
	b, ok := f.Range(rangelog.Request{Offset: offset, MaxBytes: maxBytes})
	if !ok {
		return 0
	}
	defer b.Range.Close()
	return b.Range.Size()
}

func TestRangeHasWholeBatches(t *testing.T) {
	f, _ := newRanges(t, half, half, half, half)
	b, ok := f.Range(rangelog.Request{Offset: 11, MaxBytes: 3*half - 1})
	require.True(t, ok)
	defer b.Range.Close()
	require.Equal(t, MinRange, b.Range.Size())
	require.EqualValues(t, 4, b.Records)
	require.EqualValues(t, 13, b.LastOffset)
	require.Equal(t, backend.Bounds{End: 18}, b.Bounds)

	f.reads = 0
	require.Equal(t, MinRange, f.rangeSize(14, MinRange))
	require.Equal(t, 2, f.reads, "the next fetch needs no search")
}

func TestRangeIsUsedOnlyWhereItIsCheaperAndSafe(t *testing.T) {
	f, _ := newRanges(t, append(slices.Repeat([]int{batchSize}, smallBatches+1), MinRange)...)
	require.Zero(t, f.rangeSize(10, 1<<20), "small batches")
	require.NotZero(t, f.rangeSize(12, 1<<20), "only a few")
	f.recent = false
	require.NotZero(t, f.rangeSize(10, 1<<20), "old batches are read in blocks, whatever their size")

	f, _ = newRanges(t, minRangeBatch, minRangeBatch, MinRange-1, MinRange)
	require.Zero(t, f.rangeSize(14, MinRange), "a small read")
	require.Zero(t, f.rangeSize(18, 1<<20), "the end of the log")
	require.Zero(t, f.rangeSize(19, 1<<20), "out of range")

	f, _ = newRanges(t, MinRange)
	f.Cache = segment.NewCache(f.Dir.FS, 1, segment.NewRanges(f.Dir.Log))
	require.Zero(t, f.rangeSize(10, 1<<20), "no descriptor to spare")
	require.NoError(t, f.Cache.CloseAll())

	f = newFixtureOn(t, vfs.Default, t.TempDir())
	f.recent = true
	f.add(1, sized(t, 0, MinRange), segment.EmptyBatch(2, 4, 0))
	require.Zero(t, f.rangeSize(0, 1<<20), "an empty batch")
}

func TestRangeOfOldBatchesHasValidCRCs(t *testing.T) {
	const second = blockSize + half // it crosses the end of a block
	for _, damaged := range []int{-1, 17, record.HeaderSize, half - 1, half + 17, blockSize - 1, blockSize, half + second - 1} {
		f, batches := newRanges(t, half, second)
		f.recent = false
		content, want := bytesOf(batches...), half+second
		if damaged >= 0 {
			content[damaged] ^= 1
			want = 0
		}
		f.write(f.segments[0].Name, content)
		require.Equal(t, want, f.rangeSize(10, 4<<20), "damage at byte %d", damaged)
	}
}

// countingFile counts the reads of a file, and their bytes.
type countingFile struct {
	volume.File
	reads, bytes int
}

func (f *countingFile) ReadAt(p []byte, pos int64) (int, error) {
	f.reads++
	f.bytes += len(p)
	return f.File.ReadAt(p, pos)
}

// Once a response is nearly full, each further partition of the request is asked for less than its first batch.
func TestBlocksAreReadOnlyIfTheFirstBatchFits(t *testing.T) {
	const size = 2 * blockSize
	f, _ := newRanges(t, size)
	at, _, err := f.seek(10)
	require.NoError(t, err)
	file, err := f.Cache.ForReading(at.File)
	require.NoError(t, err)
	defer file.Release()

	counted := &countingFile{File: file}
	_, got := checkBatches(at, counted, rangelog.Request{Offset: 10, MaxBytes: size - 1}, true)
	require.Zero(t, got)
	require.Equal(t, rangelog.HeadSize, counted.bytes)

	counted = &countingFile{File: file}
	_, got = checkBatches(at, counted, rangelog.Request{Offset: 10, MaxBytes: size}, true)
	require.EqualValues(t, size, got)
	require.Equal(t, 3, counted.reads, "the head and two blocks")
}

// Compaction has removed the batch's last record. A client that asks for that offset needs a gap marker.
func TestRangeDoesNotBeginInsideACompactedBatch(t *testing.T) {
	compacted := sized(t, 0, MinRange).Bytes
	const lastOffsetDeltaEnd = 26
	compacted[lastOffsetDeltaEnd]++
	batch, _, err := record.Parse(recordtest.Seal(compacted))
	require.NoError(t, err)
	f := newFixtureOn(t, vfs.Default, t.TempDir())
	f.add(1, batch)
	require.Equal(t, MinRange, f.rangeSize(0, 1<<20))
	require.Zero(t, f.rangeSize(2, 1<<20))
}

func TestOutlineHasMarkersAndHeaders(t *testing.T) {
	data := sized(t, 0, MinRange)
	abort := record.Marker{ProducerID: 7}
	marker, _, err := record.Parse(abort.AppendBatch(nil, 2, 0))
	require.NoError(t, err)
	for _, recent := range []bool{true, false} {
		f := newFixtureOn(t, vfs.Default, t.TempDir())
		f.recent = recent
		f.add(0, data, marker)
		b, ok := f.Range(rangelog.Request{MaxBytes: 1 << 20, Outline: true})
		require.True(t, ok)
		b.Close()
		first, rest, err := record.Parse(b.Outline)
		require.NoError(t, err)
		require.Len(t, first.Bytes, record.HeaderSize)
		first.Bytes = data.Bytes
		require.Equal(t, data, first)
		require.Equal(t, marker.Bytes, rest)
	}
}

func TestRangeIsNotUsedAfterDamage(t *testing.T) {
	for name, damage := range headerDamage {
		// The second batch does not fit, but its header shows whether the length of the first is right.
		for damaged := range 2 {
			f, batches := newRanges(t, MinRange, half, batchSize)
			damage(batches[damaged].Bytes)
			f.write(f.segments[0].Name, bytesOf(batches...))
			require.Zero(t, f.rangeSize(10, MinRange), "%s in batch %d", name, damaged)
		}
	}
	f, _ := newRanges(t, MinRange, MinRange)
	f.CachePosition(f.segments[0].File, 12, 0)
	require.Zero(t, f.rangeSize(12, 1<<20), "a wrong position")

	f, batches := newRanges(t, MinRange, MinRange)
	f.write(f.segments[0].Name, bytesOf(batches...)[:MinRange+30])
	require.Zero(t, f.rangeSize(10, 1<<20), "the file ends within a header")
}

func TestRangeIsNotUsedAfterAnError(t *testing.T) {
	f, _ := newRanges(t, MinRange, MinRange)
	f.failAfter(errorfs.OpOpen, 0)
	require.Zero(t, f.rangeSize(10, 1<<20))
	f.failAfter(errorfs.OpFileReadAt, 1)
	require.Zero(t, f.rangeSize(10, 1<<20))
	f.fault = nil
	f.setIndex(11, []byte{1})
	require.Zero(t, f.rangeSize(11, 1<<20))
}
