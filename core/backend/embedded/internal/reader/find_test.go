package reader

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/timesearch"
)

// timed returns batches of two records with these timestamps, and an index entry for each but the first.
func timed(t *testing.T, base int64, times ...int64) (batches []record.Batch, index []schema.IndexEntry) {
	next := schema.IndexEntry{Offset: base}
	for pair := range slices.Chunk(times, 2) {
		b := recordtest.New(recordtest.Record{Timestamp: pair[0]}, recordtest.Record{Timestamp: pair[1]}).Batch(t)
		b.SetBaseOffset(next.Offset)
		batches = append(batches, b)
		index = append(index, next)
		next = schema.IndexEntry{Offset: next.Offset + 2, Pos: next.Pos + int64(len(b.Bytes)), MaxTime: max(next.MaxTime, b.MaxTimestamp)}
	}
	return batches, index[1:]
}

func (f *fixture) requireTime(ms int64, want backend.Found) {
	f.t.Helper()
	got, err := f.FindTime(f.t.Context(), ms)
	require.NoError(f.t, err)
	require.Equal(f.t, want, got, "time %d, log start offset %d", ms, f.offsets.Start)
}

func (f *fixture) requireMaxTime(want backend.Found) {
	f.t.Helper()
	got, err := f.FindMaxTime(f.t.Context())
	require.NoError(f.t, err)
	require.Equal(f.t, want, got, "log start offset %d", f.offsets.Start)
}

func TestSearchesByTimeAgreeWithTheRecords(t *testing.T) {
	const perSegment, latest = 8, 9
	random := rand.New(rand.NewPCG(1, 1)) // #nosec G404 -- a seeded test
	for range 12 {
		f := newFixture(t)
		times := make([]int64, 2*perSegment)
		for i := range times {
			times[i] = 1 + random.Int64N(latest)
		}
		for base := int64(0); base < int64(len(times)); base += perSegment {
			batches, index := timed(t, base, times[base:base+perSegment]...)
			f.add(0, batches...)
			index = slices.DeleteFunc(index, func(schema.IndexEntry) bool { return random.IntN(2) == 0 })
			f.index(random.IntN(len(index)+1), index...)
		}
		for start := range len(times) + 1 {
			f.startAt(int64(start))
			last := NotFound
			for ms := range int64(latest + 2) {
				want := NotFound
				if i := slices.IndexFunc(times[start:], func(at int64) bool { return at >= ms }); i >= 0 {
					want = backend.Found{Offset: int64(start + i), Timestamp: times[start+i]}
					last = want
				}
				f.requireTime(ms, want)
			}
			f.requireMaxTime(last)
		}
	}
}

// The batches that a search must skip are unreadable here.
func TestSearchesByTimeSkipWhatTheyCan(t *testing.T) {
	for stored := range 4 {
		f := newFixture(t)
		batches, index := timed(t, 10, 1, 2, 3, 4, 5, 6, 7, 8)
		f.add(0, batches...)
		f.index(stored, index...)
		clear(batches[0].Bytes)
		clear(batches[1].Bytes)
		f.write(f.segments[0].Name, bytesOf(batches...))
		f.requireTime(5, backend.Found{Offset: 14, Timestamp: 5})
		f.startAt(11)
		f.requireTime(5, backend.Found{Offset: 14, Timestamp: 5})
		f.requireMaxTime(backend.Found{Offset: 17, Timestamp: 8})
		f.startAt(14)
		f.requireTime(0, backend.Found{Offset: 14, Timestamp: 5})
		f.failAfter(errorfs.OpFileReadAt, 0)
		f.requireTime(9, NotFound)
	}
}

// largeSegment returns a segment without a file, with an index entry for every 64 KiB. The first stored ones are in the
// metadata. Timestamps repeat, and most offsets lie in the first tenth of the bytes.
func (f *fixture) largeSegment(entries, stored int) (segment.Segment, []schema.IndexEntry) {
	g := segment.New("", schema.SegmentID{Base: 100}, 0)
	var index []schema.IndexEntry
	for i := range entries {
		g.Next++
		if i < entries/10 {
			g.Next += 1000
		}
		g.Size += 64 << 10
		index = append(index, schema.IndexEntry{Offset: g.Next, Pos: g.Size, MaxTime: int64(i / 3)})
	}
	g.Next++
	g.Size++
	f.segments = append(f.segments, g)
	f.index(stored, index...)
	return f.segments[0], index
}

func TestSearchByTimeStartsAtTheLastEarlierIndexEntry(t *testing.T) {
	const entries = 600
	for _, stored := range []int{0, 1, entries / 2, entries} {
		f := newFixture(t)
		g, index := f.largeSegment(entries, stored)
		for ms := range int64(entries/3 + 2) {
			var want int64
			for _, e := range index {
				if e.MaxTime < ms {
					want = e.Pos
				}
			}
			got, err := f.startPosition(g, ms)
			require.NoError(t, err)
			require.Equal(t, want, got, "time %d, with %d stored entries", ms, stored)
		}
	}
}

// A search has read an entry if it fails while that entry is damaged.
func TestSearchByTimeReadsFewIndexEntries(t *testing.T) {
	const entries = 1500
	f := newFixture(t)
	g, index := f.largeSegment(entries, entries)
	read := map[int64]int{}
	for _, e := range index {
		f.setIndex(e.Offset, []byte{1})
		for _, ms := range []int64{1, entries / 6, entries/3 - 1} {
			if _, err := f.startPosition(g, ms); err != nil {
				read[ms]++
			}
		}
		f.setIndex(e.Offset, e.Encode(g.SegmentID))
	}
	require.Len(t, read, 3)
	for ms, n := range read {
		require.Less(t, n, 100, "time %d", ms)
	}
}

// withoutRecords returns a batch whose header is intact, and whose records cannot be parsed.
func withoutRecords(b record.Batch) record.Batch {
	for i := record.HeaderSize; i < len(b.Bytes); i++ {
		b.Bytes[i] = 0xff
	}
	return b
}

func TestSearchesByTimeIgnoreDeletedBatches(t *testing.T) {
	f := newFixture(t)
	batches, _ := timed(t, 0, 9, 9, 3, 4)
	f.add(0, withoutRecords(batches[0]), batches[1])
	f.startAt(2)
	f.requireTime(0, backend.Found{Offset: 2, Timestamp: 3})
	f.requireMaxTime(backend.Found{Offset: 3, Timestamp: 4})
}

func TestSearchByTimeIgnoresTheIndexOfAnotherGeneration(t *testing.T) {
	f := newFixture(t)
	batches, index := timed(t, 0, 5, 6, 7, 8)
	f.add(1, batches...)
	f.setIndex(2, schema.IndexEntry{Pos: index[0].Pos}.Encode(schema.SegmentID{}))
	f.requireTime(5, backend.Found{Offset: 0, Timestamp: 5})
}

func TestLargestTimestampIsThatOfARecord(t *testing.T) {
	f := newFixture(t)
	f.add(1, segment.EmptyBatch(0, 2, 0))
	f.requireMaxTime(NotFound)

	// Compaction has removed the second record of this batch, and DeleteRecords the first.
	shortened := recordtest.Values("a").Bytes()
	shortened[7], shortened[26] = 2, 1 // the base offset and the last offset delta
	b, _, err := record.Parse(recordtest.Seal(shortened))
	require.NoError(t, err)
	f.add(1, b)
	f.startAt(3)
	f.requireMaxTime(NotFound)

	// A record without a timestamp has the largest one if there is no other.
	batches, _ := timed(t, 4, -1, -1)
	f.add(0, batches...)
	f.requireMaxTime(backend.Found{Offset: 4, Timestamp: -1})
}

// A producer can write a header whose largest timestamp no record has.
func TestLargestTimestampOfAHeaderCounts(t *testing.T) {
	f := newFixture(t)
	batches, _ := timed(t, 0, 1, 6)
	b := recordtest.Values("a").At(5)
	b.BaseOffset = 2
	b.MaxTimestamp = 7
	f.add(0, batches[0], b.Batch(t))
	for start := range int64(2) {
		f.startAt(start)
		f.requireMaxTime(backend.Found{Offset: 2, Timestamp: 7})
	}
}

func TestTimestampOfAnEmptiedBatchDoesNotCount(t *testing.T) {
	f := newFixture(t)
	batches, _ := timed(t, 0, 1, 2, 8, 9)
	emptied, _, err := record.Parse(record.AppendEmpty(nil, batches[1]))
	require.NoError(t, err)
	f.add(1, batches[0], emptied)
	for start := range int64(2) {
		f.startAt(start)
		f.requireMaxTime(backend.Found{Offset: 1, Timestamp: 2})
	}
}

func TestSearchesByTimeFindTheReplacementOfTheirSegment(t *testing.T) {
	f := newFixture(t)
	batches, _ := timed(t, 0, 8, 9, 3, 4)
	f.add(0, batches...)
	f.afterLookup = func() { f.replace(batches[1]) }
	f.requireMaxTime(backend.Found{Offset: 3, Timestamp: 4})
}

func TestSearchesByTimeReportEveryError(t *testing.T) {
	searches := map[string]func(context.Context, *fixture) (backend.Found, error){
		"time":    func(ctx context.Context, f *fixture) (backend.Found, error) { return f.FindTime(ctx, 1) },
		"largest": func(ctx context.Context, f *fixture) (backend.Found, error) { return f.FindMaxTime(ctx) },
	}
	// The log starts inside the second batch, which has the largest timestamp.
	newLog := func(t *testing.T) (*fixture, []record.Batch) {
		f := newFixture(t)
		batches, index := timed(t, 10, 1, 2, 3, 9, 5, 6)
		f.add(0, batches...)
		f.index(2, index...)
		f.startAt(13)
		return f, batches
	}
	for name, search := range searches {
		t.Run(name, func(t *testing.T) {
			f, _ := newLog(t)
			_, err := search(canceled(), f)
			require.ErrorIs(t, err, context.Canceled)
			for read := 1; err != nil; read++ {
				f.reads = 0
				f.fault = func(errorfs.Op) error {
					if f.reads == read {
						return syscall.EIO
					}
					return nil
				}
				_, err = search(t.Context(), f)
				require.Equal(t, f.reads >= read, errors.Is(err, syscall.EIO), "read %d: %v", read, err)
			}
			f.failure = backend.ErrUnknownTopic
			_, err = search(t.Context(), f)
			require.ErrorIs(t, err, f.failure)

			f, batches := newLog(t)
			f.write(f.segments[0].Name, bytesOf(batches[0], withoutRecords(batches[1]), batches[2]))
			_, err = search(t.Context(), f)
			require.ErrorIs(t, err, backend.ErrStorage)
		})
	}
	// Each of these entries is read by only one step of the search.
	for _, c := range []struct {
		search  string
		corrupt int64
	}{{"time", 11}, {"time", 13}, {"largest", 13}, {"largest", 15}} {
		f, _ := newLog(t)
		f.setIndex(c.corrupt, []byte{1})
		_, err := searches[c.search](t.Context(), f)
		require.ErrorIs(t, err, schema.ErrBadValue, "%+v", c)
	}
}

// The largest timestamp could be in the unreadable part, although a later segment has a match.
func TestLargestTimestampIsNotGuessed(t *testing.T) {
	for name, damage := range map[string]func(*fixture, []record.Batch){
		"index":   func(f *fixture, _ []record.Batch) { f.setIndex(1, []byte{1}) },
		"records": func(_ *fixture, b []record.Batch) { withoutRecords(b[0]) },
		"header":  func(_ *fixture, b []record.Batch) { clear(b[1].Bytes) },
	} {
		f := newFixture(t)
		batches, index := timed(t, 0, 1, 2, 1, 1, 5, 6)
		f.add(0, batches[:2]...)
		f.index(1, index[0])
		f.add(0, batches[2])
		f.startAt(1)
		damage(f, batches)
		f.write(f.segments[0].Name, bytesOf(batches[:2]...))
		_, err := f.FindMaxTime(t.Context())
		require.ErrorIs(t, err, backend.ErrStorage, name)
	}
}

func TestSearchByTimeFarFromTheLogStartOffset(t *testing.T) {
	const base = 1<<32 - 1
	f := newFixture(t)
	batches, _ := timed(t, base, 1, 2)
	f.add(0, batches...)
	f.requireTime(1, backend.Found{Offset: base, Timestamp: 1})
}

func TestSearchesByTimeWaitForMemory(t *testing.T) {
	f := newFixture(t)
	batch := recordtest.Values("a", "b").Compressed(record.Zstd).Batch(t)
	f.add(0, batch)
	f.startAt(1)
	memory := f.Searches.Of(f.ID.Partition)
	for name, reserve := range map[string]func(context.Context) (*timesearch.Claim, error){
		"read":    func(ctx context.Context) (*timesearch.Claim, error) { return memory.ReserveRead(ctx, 1<<20) },
		"decoder": func(ctx context.Context) (*timesearch.Claim, error) { return memory.ReserveDecoder(ctx, batch) },
	} {
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		var others []*timesearch.Claim
		for claim, err := reserve(ended); err == nil; claim, err = reserve(ended) {
			others = append(others, claim)
		}
		others[0].TryGrow(f.ID.Partition, 1<<20) // beyond what could be left for a smaller read

		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		_, err := f.FindTime(ctx, 0)
		cancel()
		require.ErrorIs(t, err, context.DeadlineExceeded, name)

		for _, claim := range others {
			claim.Release()
		}
		f.requireTime(0, backend.Found{Offset: 1, Timestamp: batch.MaxTimestamp})
	}
}
