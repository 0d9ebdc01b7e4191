package browse_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// log is one partition.
type log struct {
	backend.Bounds
	batches []record.Batch
	offsets []int64 // of the records
	corrupt map[int64]bool
}

// add appends a batch of span offsets, with a record at each delta. Timestamps equal offsets.
func (l *log) add(t *testing.T, codec record.Codec, value []byte, span int32, deltas ...int32) {
	var b record.Builder
	b.Begin(nil, record.Start{BaseOffset: l.End, BaseTimestamp: l.End, Codec: codec})
	for _, delta := range deltas {
		b.Add(&record.Record{OffsetDelta: delta, TimestampDelta: int64(delta), Value: value})
		l.offsets = append(l.offsets, l.End+int64(delta))
	}
	batch, _, err := record.Parse(b.Finish(span - 1))
	require.NoError(t, err)
	l.batches, l.End = append(l.batches, batch), l.End+int64(span)
}

type topic struct {
	logs    []*log
	fetches int
}

func (tp *topic) Fetch(_ context.Context, partition int32, offset int64, maxBytes int32) (data []byte, _ error) {
	tp.fetches++
	l := tp.logs[partition]
	if offset < l.Start || offset > l.End {
		return nil, backend.ErrOffsetOutOfRange
	}
	for _, b := range l.batches {
		switch {
		case b.LastOffset() < offset:
		case l.corrupt[b.BaseOffset] && data == nil:
			return nil, record.ErrCorrupt
		case l.corrupt[b.BaseOffset], data != nil && len(data)+len(b.Bytes) > int(maxBytes):
			return data, nil
		default:
			data = append(data, b.Bytes...)
		}
	}
	return data, nil
}

// query starts at one end of every partition.
func (tp *topic) query(backward bool, entries int) browse.Query {
	q := browse.Query{Backward: backward, Entries: entries, Limits: browse.Limits{Value: 8}}
	for i, l := range tp.logs {
		p := browse.Partition{Index: int32(i), Stable: backend.Stable{Bounds: l.Bounds, LastStable: l.End}, Position: l.Start}
		if backward {
			p.Position = l.End
		}
		q.Partitions = append(q.Partitions, p)
	}
	return q
}

// all pages through the topic, and returns the entries in log order.
func (tp *topic) all(t *testing.T, backward bool, entries int) (all []browse.Entry, limited bool) {
	for q := tp.query(backward, entries); ; {
		page, err := browse.Read(t.Context(), tp, q)
		require.NoError(t, err)
		require.LessOrEqual(t, len(page.Entries), entries)
		all, limited = append(all, page.Entries...), limited || page.Limited
		moved := false
		for i, next := range page.Next {
			moved, q.Partitions[i].Position = moved || next != q.Partitions[i].Position, next
		}
		if !moved {
			require.False(t, page.Limited, "a limited page must make progress")
			break
		}
	}
	if backward {
		slices.Reverse(all)
	}
	return all, limited
}

func offsets(entries []browse.Entry, partition int) []int64 {
	found := []int64{}
	for _, e := range entries {
		if int(e.Partition) == partition {
			found = append(found, e.Offset)
		}
	}
	return found
}

func randomLog(t *testing.T, r *rand.Rand) *log {
	l := &log{offsets: []int64{}}
	for range r.IntN(12) {
		l.End += []int64{0, 0, 3, 1 << 40}[r.IntN(4)]
		span, density := 1+r.Int32N(20), r.IntN(4)
		var deltas []int32
		for delta := range span {
			if r.IntN(3) < density {
				deltas = append(deltas, delta)
			}
		}
		l.add(t, []record.Codec{record.None, record.Snappy}[r.IntN(2)], make([]byte, []int{0, 20, 16 << 10}[r.IntN(3)]), span, deltas...)
	}
	if len(l.offsets) > 0 && r.IntN(2) == 0 { // the start may lie inside a batch
		l.offsets = l.offsets[r.IntN(len(l.offsets)):]
		l.Start = l.offsets[0]
	}
	return l
}

// Paging finds every record once and in the same order, whatever the direction, the gaps and
// the sizes of the batches.
func TestPagingFindsEveryRecordOnce(t *testing.T) {
	t.Parallel()
	for seed := range uint64(40) {
		r := rand.New(rand.NewPCG(seed, 0))
		tp := &topic{}
		for range 1 + r.IntN(3) {
			tp.logs = append(tp.logs, randomLog(t, r))
		}
		forward, _ := tp.all(t, false, 1+r.IntN(30))
		backward, _ := tp.all(t, true, 1+r.IntN(30))
		require.Equal(t, forward, backward, "seed %d", seed)
		require.True(t, slices.IsSortedFunc(forward, func(a, b browse.Entry) int { return int(a.Timestamp - b.Timestamp) }), "seed %d", seed)
		for i, l := range tp.logs {
			require.Equal(t, l.offsets, offsets(forward, i), "seed %d", seed)
		}
	}
}

func TestTheNewestRecordsTakeFewRequests(t *testing.T) {
	t.Parallel()
	l := &log{}
	for range 1000 {
		l.add(t, record.None, []byte("value"), 1, 0)
	}
	tp := &topic{logs: []*log{l}}
	page, err := browse.Read(t.Context(), tp, tp.query(true, 25))
	require.NoError(t, err)
	require.Len(t, page.Entries, 25)
	require.Equal(t, 1, tp.fetches)
}

func TestLargeRecordsShortenThePage(t *testing.T) {
	t.Parallel()
	first := &log{}
	first.add(t, record.Zstd, make([]byte, 12<<20), 1, 0)
	tp := &topic{logs: slices.Repeat([]*log{first}, 5)}
	page, err := browse.Read(t.Context(), tp, tp.query(true, 25))
	require.NoError(t, err)
	require.True(t, page.Limited)
	require.Len(t, page.Entries, 4, "the fourth record exceeds the page's 40 MiB")
	require.Equal(t, browse.Field{Data: make([]byte, 8), Size: 12 << 20}, page.Entries[0].Value)
	require.Equal(t, []int64{0, 0, 0, 0, 1}, page.Next)
}

func TestSnappyBlocksCountWhole(t *testing.T) {
	t.Parallel()
	l := &log{}
	l.add(t, record.None, make([]byte, 1<<20), 12, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11)
	plain := l.batches[0]
	// franz-go and librdkafka compress a batch as one block.
	block := recordtest.Values(make([]string, 12)...).Compressed(record.Snappy).WithPayload(recordtest.Compress(record.Snappy, plain.Bytes[record.HeaderSize:]))
	l.batches[0], _, _ = record.Parse(block)
	tp := &topic{logs: slices.Repeat([]*log{l}, 8)}
	page, err := browse.Read(t.Context(), tp, tp.query(false, 1))
	require.NoError(t, err)
	require.Equal(t, browse.Record, page.Entries[0].Kind)
	require.True(t, page.Limited)
	require.Equal(t, 4, tp.fetches)
}

// retained is a Fetcher that finds out how many of its responses are still in memory.
type retained struct {
	*topic
	responses []weak.Pointer[byte]
	count     int // at the request for the last partition
}

func (r *retained) Fetch(ctx context.Context, partition int32, offset int64, maxBytes int32) ([]byte, error) {
	if int(partition) == len(r.logs)-1 {
		runtime.GC()
		r.count = len(slices.DeleteFunc(r.responses, func(p weak.Pointer[byte]) bool { return p.Value() == nil }))
	}
	data, err := r.topic.Fetch(ctx, partition, offset, maxBytes)
	r.responses = append(r.responses, weak.Make(&data[0]))
	return data, err
}

func TestAWideTopicWithFullBatchesIsMerged(t *testing.T) {
	t.Parallel()
	l := &log{}
	l.add(t, record.None, make([]byte, 1<<20), 1, 0)
	fetcher := &retained{topic: &topic{logs: slices.Repeat([]*log{l}, 64)}}
	page, err := browse.Read(t.Context(), fetcher, fetcher.query(true, 25))
	require.NoError(t, err)
	require.False(t, page.Limited)
	require.EqualValues(t, 63, page.Entries[0].Partition)
	require.Less(t, fetcher.count, 3, "decoded batches are freed")
}

func TestABatchWithAWrongChecksumIsUnreadable(t *testing.T) {
	t.Parallel()
	l := &log{}
	l.add(t, record.None, []byte("value"), 2, 0, 1)
	l.add(t, record.None, []byte("value"), 1, 0)
	l.batches[0].Bytes[len(l.batches[0].Bytes)-2] ^= 1
	all, _ := (&topic{logs: []*log{l}}).all(t, false, 25)
	require.Equal(t, []int64{0, 2}, offsets(all, 0))
	require.Equal(t, browse.Unreadable, all[0].Kind)
	require.Contains(t, all[0].Reason, "checksum")
}

func TestAnUnreadableOffsetDoesNotHoldBackItsPartition(t *testing.T) {
	t.Parallel()
	tp := &topic{logs: []*log{{corrupt: map[int64]bool{9: true}}, {}}}
	for range 10 {
		tp.logs[0].add(t, record.None, nil, 1, 0)
		tp.logs[1].add(t, record.None, nil, 1, 0)
	}
	page, err := browse.Read(t.Context(), tp, tp.query(true, 6))
	require.NoError(t, err)
	require.Equal(t, []int64{9, 8, 7}, offsets(page.Entries, 0))
}

func TestLongRunsOfEmptyBatchesTakeSeveralPages(t *testing.T) {
	t.Parallel()
	l := &log{}
	for range 600 {
		l.add(t, record.None, nil, 1)
	}
	l.add(t, record.None, nil, 1, 0)
	tp := &topic{logs: []*log{l}}
	q := tp.query(false, 25)
	page, err := browse.Read(t.Context(), oneBatch{tp}, q)
	require.NoError(t, err)
	require.Equal(t, browse.Page{Next: []int64{511}, Limited: true}, page, "the last of 512 requests is not decoded")
	q.Partitions[0].Position = page.Next[0]
	page, err = browse.Read(t.Context(), oneBatch{tp}, q)
	require.NoError(t, err)
	require.Equal(t, []int64{600}, offsets(page.Entries, 0))
}

type oneBatch struct{ *topic }

func (o oneBatch) Fetch(ctx context.Context, partition int32, offset int64, _ int32) ([]byte, error) {
	return o.topic.Fetch(ctx, partition, offset, 1)
}

func TestUnreadableBatchesDoNotHideTheirNeighbors(t *testing.T) {
	t.Parallel()
	l := &log{corrupt: map[int64]bool{6: true}}
	l.add(t, record.None, nil, 1, 0)
	l.add(t, record.Zstd, make([]byte, 11<<20), 3, 0, 1, 2) // the batch is too large
	l.add(t, record.Zstd, make([]byte, 17<<20), 1, 0)       // the record is too large
	for range 3 {
		l.add(t, record.None, nil, 1, 0)
	}
	for _, backward := range []bool{false, true} {
		all, _ := (&topic{logs: []*log{l}}).all(t, backward, 25)
		var got []string
		for _, e := range all {
			got = append(got, fmt.Sprintf("%d-%d %s", e.Offset, e.LastOffset, e.Kind))
		}
		require.Equal(t, []string{"0-0 record", "1-3 unreadable", "4-4 unreadable", "5-5 record", "6-6 unreadable", "7-7 record"}, got)
		require.Equal(t, "decompressing the batch takes more than 32 MiB", all[1].Reason)
	}
}
