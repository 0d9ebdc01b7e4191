package segment

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/record"
)

func TestHeaderWithAnImpossibleFieldIsDamaged(t *testing.T) {
	valid := batchAt(0, "x")
	for name, batch := range map[string][]byte{
		"magic":             withByte(valid, magicAt, 1),
		"length":            withSize(valid, record.HeaderSize-1),
		"base offset":       withByte(valid, 0, 0x80),
		"last offset delta": withByte(valid, 23, 0x80),
	} {
		_, err := ParseHeader(batch)
		require.ErrorIs(t, err, ErrDamaged, name)
	}
}

func TestEmptyBatchCoversAsManyOffsetsAsItCan(t *testing.T) {
	for next, last := range map[int64]int64{8: 7, 1 << 40: 5 + math.MaxInt32 - 1} {
		h, err := ParseHeader(EmptyBatch(5, next, 3).Bytes)
		require.NoError(t, err)
		require.Equal(t, Header{Base: 5, Size: record.HeaderSize, Last: last, MaxTime: -1, Epoch: 3}, h)
	}
}

func TestSegmentFollowsItsBatches(t *testing.T) {
	g := New("", schema.SegmentID{Base: 5}, 1000)
	require.False(t, g.Droppable())
	g.AddBatch(&record.Batch{BaseOffset: 5, MaxTimestamp: 7, Bytes: make([]byte, indexInterval)})
	require.EqualValues(t, 1000, g.LastTimestamp(), "a batch without records has no timestamp")

	g.Resume(g.Extent)
	g.AddBatch(&record.Batch{BaseOffset: 6, Count: 1, MaxTimestamp: 0, Bytes: make([]byte, indexInterval)})
	require.Zero(t, g.LastTimestamp())
	require.Empty(t, g.UnsavedIndex, "the interval counts from where it has resumed")
	earlier := g.Extent
	for i, timestamp := range []int64{9, 8} {
		g.AddBatch(&record.Batch{BaseOffset: int64(7 + i), Count: 1, MaxTimestamp: timestamp, Bytes: make([]byte, 1)})
	}
	require.EqualValues(t, 9, g.LastTimestamp())
	require.Equal(t, []schema.IndexEntry{{Offset: 7, Pos: 2 * indexInterval}}, g.UnsavedIndex)
	for offset, want := range map[int64]bool{4: false, 5: true, 8: true, 9: false} {
		require.Equal(t, want, g.Holds(offset), offset)
	}

	g.makeVisible(earlier)
	require.False(t, g.Droppable())
	g.makeVisible(g.Extent)
	g.makeVisible(earlier)
	require.True(t, g.Droppable())
	require.EqualValues(t, 9, g.VisibleMaxTime)
}

func TestSegmentAge(t *testing.T) {
	g := New("", schema.SegmentID{}, 100)
	const now = 130
	for name, c := range map[string]struct{ first, timestamp, want int64 }{
		"by its records":                      {50, 90, 40},
		"from time zero":                      {0, 60, 60},
		"by the clock if its records lag":     {50, 60, 30},
		"by the clock without a timestamp":    {-1, 60, 30},
		"by the clock from the future":        {200, 210, 30},
		"by its records from the future":      {200, 250, 50},
		"for a timestamp that could overflow": {50, math.MinInt64, 30},
	} {
		require.Equal(t, c.want, g.Age(c.first, c.timestamp, now), name)
	}
}

// positionIn returns one in a segment with the offsets from 10 to 19.
func positionIn(generation uint32) *Position {
	at := &Position{Segment: New("", schema.SegmentID{Base: 10, Generation: generation}, 0)}
	at.Next = 20
	return at
}

func TestOnlyARewrittenSegmentHasGaps(t *testing.T) {
	for name, c := range map[string]struct {
		base, last, offset int64
		starts, follows    [2]bool // by generation
	}{
		"at the offset":          {12, 12, 12, [2]bool{true, true}, [2]bool{true, true}},
		"around it":              {11, 13, 12, [2]bool{true, true}, [2]bool{}},
		"before it":              {11, 11, 12, [2]bool{}, [2]bool{}},
		"after it":               {13, 13, 12, [2]bool{false, true}, [2]bool{false, true}},
		"first, after a gap":     {10, 10, 8, [2]bool{true, true}, [2]bool{false, true}},
		"past the segment's end": {12, 20, 12, [2]bool{true, true}, [2]bool{}},
	} {
		for generation := range uint32(2) {
			at, h := positionIn(generation), Header{Base: c.base, Last: c.last}
			require.Equal(t, c.starts[generation], at.StartsWith(h, c.offset), name)
			require.Equal(t, c.follows[generation], at.Follows(h, c.offset), name)
		}
	}
}

func TestWholeBatchesEndBeforeAPartialOrInvalidOne(t *testing.T) {
	second := batchAt(11, "x")
	for name, c := range map[string]struct {
		second     []byte
		checkCRC   bool
		end, after int64
		err        error
	}{
		"whole":            {second, true, 138, 12, nil},
		"only a header":    {EmptyBatch(11, 13, 0).Bytes, true, 130, 13, nil},
		"partial":          {second[:68], true, 69, 11, nil},
		"a wrong magic":    {withByte(second, magicAt, 1), false, 69, 11, ErrDamaged},
		"a wrong offset":   {batchAt(12, "x"), false, 69, 11, ErrDamaged},
		"a wrong CRC":      {withBadCRC(second), true, 69, 11, errCRC},
		"an unchecked CRC": {withBadCRC(second), false, 138, 12, nil},
	} {
		end, after, err := positionIn(0).WholeBatches(slices.Concat(batchAt(10, "x"), c.second), 10, c.checkCRC)
		require.Equal(t, c.err, err, name)
		require.Equal(t, []int64{c.end, c.after}, []int64{end, after}, name)
	}
}

func TestCursorsAreThoseOfTheLatestDistinctReads(t *testing.T) {
	var c cursors
	file := &File{}
	for offset := range int64(cursorCount + 1) {
		c.add(cursor{file, offset, 10 * offset})
		c.add(cursor{file, offset, 10 * offset})
	}
	for offset := range int64(cursorCount + 1) {
		_, ok := c.find(file, offset)
		require.Equal(t, offset > 0, ok)
		_, ok = c.find(&File{}, offset)
		require.False(t, ok)
	}
}
