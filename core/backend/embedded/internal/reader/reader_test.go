package reader

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/segment"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/timesearch"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// fixture is a Reader, and the partition and topic that it reads.
type fixture struct {
	Reader
	t    *testing.T
	logs *observer.ObservedLogs

	segments []segment.Segment
	offsets  segment.Offsets
	list     segment.List
	failure  error
	epoch    int32
	source   string
	// recent says that the batches were appended in the last minute.
	recent bool

	reads int                    // of segment files
	fault func(errorfs.Op) error // decides about each operation, unless it is nil
	// afterLookup is called once, when the reader has next been handed a segment.
	afterLookup func()
}

func newFixture(t *testing.T) *fixture { return newFixtureOn(t, vfs.NewMem(), "/") }

func newFixtureOn(t *testing.T, files vfs.FS, path string) *fixture {
	meta, err := kv.Open("meta", volume.NewMemoryFS(), kv.Volatile, zap.NewNop(), nil)
	require.NoError(t, err)
	t.Cleanup(meta.Abandon)
	core, logs := observer.New(zap.InfoLevel)
	f := &fixture{t: t, logs: logs}
	dir := volume.New(errorfs.Wrap(files, errorfs.InjectorFunc(f.inject)), path, zap.New(core), time.Now())
	cache := segment.NewCache(dir.FS, 100, segment.NewRanges(dir.Log))
	t.Cleanup(func() { require.NoError(t, cache.CloseAll()) })
	f.Reader = Reader{Files: Files{Dir: dir, Meta: meta, Cache: cache}, Log: f, Topic: f, Epochs: new(Epochs), Searches: timesearch.NewMemory(), Now: time.Now}
	return f
}

func (f *fixture) inject(op errorfs.Op) error {
	if op.Kind == errorfs.OpFileReadAt {
		f.reads++
	}
	if f.fault == nil {
		return nil
	}
	return f.fault(op)
}

// failAfter fails the operations of a kind that follow the next n.
func (f *fixture) failAfter(kind errorfs.OpKind, n int) {
	f.fault = func(op errorfs.Op) error {
		if op.Kind != kind {
			return nil
		}
		n--
		if n >= 0 {
			return nil
		}
		return syscall.EIO
	}
}

func (f *fixture) Epoch() int32                    { return f.epoch }
func (f *fixture) MirrorSource() string            { return f.source }
func (f *fixture) Status() (segment.Status, error) { return f.list.Status(), f.failure }

func (f *fixture) CachePosition(file *segment.File, offset, pos int64) {
	f.list.CachePosition(file, offset, pos)
}

func (f *fixture) Snapshot(from int64) (segment.Snapshot, error) {
	defer f.lookedUp()
	return f.list.Snapshot(from), f.failure
}

func (f *fixture) Locate(offset int64) (segment.Position, backend.Bounds, error) {
	defer f.lookedUp()
	if f.failure != nil {
		return segment.Position{}, backend.Bounds{}, f.failure
	}
	at, err := f.list.Locate(offset)
	if f.recent {
		at.NoteWrite(0, time.Now().UnixMilli())
	}
	return at, f.list.Bounds(), err
}

func (f *fixture) lookedUp() {
	if then := f.afterLookup; then != nil {
		f.afterLookup = nil
		then()
	}
}

// reopen applies changes of the segments and offsets, and forgets the cached positions.
func (f *fixture) reopen() { f.list = segment.NewList(f.offsets, f.segments) }

func (f *fixture) startAt(offset int64) {
	f.offsets.Start = offset
	f.reopen()
}

func (f *fixture) endAt(offset int64) {
	f.offsets.Next = offset
	f.offsets.HighWatermark = offset
	f.reopen()
}

// add appends a segment to the log.
func (f *fixture) add(generation uint32, batches ...record.Batch) {
	id := schema.SegmentID{Base: batches[0].BaseOffset, Generation: generation}
	g := segment.New(f.Dir.Join(segment.FileName(0, id.Base, generation)), id, 0)
	for _, b := range batches {
		g.AddBatch(&b)
	}
	f.write(g.Name, bytesOf(batches...))
	f.segments = append(f.segments, g)
	f.endAt(g.Next)
}

// write replaces a file, which must not have been read yet.
func (f *fixture) write(name string, content []byte) {
	file, err := f.Dir.FS.CreateFile(name)
	require.NoError(f.t, err)
	_, err = file.Write(slices.Clone(content)) // the file system in memory may change its argument
	require.NoError(f.t, errors.Join(err, file.Close()))
}

// index gives the last segment index entries: first some in the metadata, and then some in memory.
func (f *fixture) index(stored int, entries ...schema.IndexEntry) {
	g := &f.segments[len(f.segments)-1]
	for _, e := range entries[:stored] {
		f.setIndex(e.Offset, e.Encode(g.SegmentID))
	}
	g.UnsavedIndex = entries[stored:]
	f.reopen()
}

func (f *fixture) setIndex(offset int64, value []byte) {
	require.NoError(f.t, f.Meta.Set(f.ID.NumberKey(schema.KeyIndex, offset), value, kv.Buffered))
}

// replace does what compaction does to the only segment.
func (f *fixture) replace(batches ...record.Batch) {
	old := f.segments[0]
	f.Cache.Drop(old.File)
	f.segments = nil
	f.add(old.Generation+1, batches...)
}

// read returns the base offsets of the batches that a read returns.
func (f *fixture) read(req backend.Read) (bases []int64, _ error) {
	rest, _, err := f.Read(req)
	for len(rest) > 0 {
		b, _, err := record.Parse(rest)
		require.NoError(f.t, err)
		require.True(f.t, b.ValidCRC())
		bases = append(bases, b.BaseOffset)
		rest = rest[len(b.Bytes):]
	}
	return bases, err
}

func (f *fixture) requireRead(offset int64, want ...int64) {
	f.t.Helper()
	got, err := f.read(from(offset))
	require.NoError(f.t, err)
	require.Equal(f.t, want, got)
}

func (f *fixture) requireReadFails(req backend.Read, cause error) {
	f.t.Helper()
	got, err := f.read(req)
	require.ErrorIs(f.t, err, backend.ErrStorage)
	require.ErrorIs(f.t, err, cause)
	damaged := errors.Is(cause, errLost) || errors.Is(cause, segment.ErrDamaged)
	require.Equal(f.t, damaged, errors.Is(err, backend.ErrUnreadable), "consumers wait at damage, and get the error of a failing disk")
	require.Empty(f.t, got)
}

func from(offset int64) backend.Read { return backend.Read{Offset: offset, MaxBytes: 1 << 20} }

func bytesOf(batches ...record.Batch) (all []byte) {
	for _, b := range batches {
		all = append(all, b.Bytes...)
	}
	return all
}

// batchSize is the size of the batches that pairs returns.
const batchSize = 100

// pairs returns batches of two records, with these base offsets.
func pairs(t *testing.T, bases ...int64) (batches []record.Batch) {
	for _, base := range bases {
		batches = append(batches, sized(t, base, batchSize))
	}
	return batches
}

// sized returns a batch of two records that has a size in bytes.
func sized(t *testing.T, base int64, size int) record.Batch {
	padded := func(n int) record.Batch { return recordtest.Values("", strings.Repeat("x", n)).Batch(t) }
	guess := size - record.HeaderSize
	b := padded(guess + size - len(padded(guess).Bytes))
	require.Len(t, b.Bytes, size)
	b.SetBaseOffset(base)
	return b
}

// headerDamage has ways to damage the header of a batch.
var headerDamage = map[string]func(batch []byte){
	"magic":           func(b []byte) { b[16] = 0 },
	"no length":       func(b []byte) { binary.BigEndian.PutUint32(b[8:], 0) },
	"endless":         func(b []byte) { binary.BigEndian.PutUint32(b[8:], math.MaxInt32) },
	"lower offset":    func(b []byte) { b[7] -= 2 },
	"higher offset":   func(b []byte) { b[7] += 2 },
	"too many deltas": func(b []byte) { b[24] = 1 },
}

func TestReadReturnsWholeBatchesOfOneSegment(t *testing.T) {
	f := newFixture(t)
	f.add(0, pairs(t, 10, 12, 14)...)
	f.add(1, pairs(t, 18, 24)...)
	f.add(0, segment.EmptyBatch(26, 28, 0))
	f.endAt(30) // the file with the last two records is lost
	f.startAt(10)
	for _, c := range []struct {
		req  backend.Read
		want []int64
	}{
		{from(10), []int64{10, 12, 14}},
		{from(13), []int64{12, 14}},
		{from(16), []int64{18, 24}},
		{from(20), []int64{24}},
		{from(26), []int64{26}},
		{from(28), []int64{28}},
		{from(30), nil},
		{backend.Read{Offset: 10, MaxBytes: 3*batchSize - 1}, []int64{10, 12}},
		{backend.Read{Offset: 10, MaxBytes: batchSize}, []int64{10}},
		{backend.Read{Offset: 10, MaxBytes: batchSize - 1}, nil},
		{backend.Read{Offset: 10, MaxBytes: 1}, nil},
		{backend.Read{Offset: 10, AtLeastOne: true}, []int64{10}},
		{backend.Read{Offset: 28, MaxBytes: record.HeaderSize}, []int64{28}},
		{backend.Read{Offset: 28, MaxBytes: record.HeaderSize - 1}, nil},
		{backend.Read{Offset: 28, AtLeastOne: true}, []int64{28}},
	} {
		got, err := f.read(c.req)
		require.NoError(t, err)
		require.Equal(t, c.want, got, "%+v", c.req)
	}
	for offset, want := range map[int64]int64{10: 500, 13: 400 + record.HeaderSize, 26: record.HeaderSize, 28: record.HeaderSize, 30: 0} {
		got, _, err := f.Available(offset, 500)
		require.NoError(t, err)
		require.Equal(t, want, got, "offset %d", offset)
	}
	got, _, err := f.Available(10, -1)
	require.NoError(t, err)
	require.Zero(t, got)
	for _, offset := range []int64{9, 31} {
		_, err := f.read(from(offset))
		require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)
		_, _, err = f.Available(offset, 1)
		require.ErrorIs(t, err, backend.ErrOffsetOutOfRange)
	}
}

func TestOnlyTheFirstFetchOfAConsumerSearches(t *testing.T) {
	f := newFixture(t)
	f.add(0, pairs(t, 0, 2, 4, 6)...)
	for _, step := range []struct {
		offset          int64
		maxBytes, reads int
	}{{0, 0, 0}, {2, 0, 1}, {2, batchSize, 1}, {4, batchSize, 1}, {6, batchSize, 1}} {
		f.reads = 0
		_, err := f.read(backend.Read{Offset: step.offset, MaxBytes: step.maxBytes})
		require.NoError(t, err)
		require.Equal(t, step.reads, f.reads, "%+v", step)
	}
}

func TestDamageFailsOnlyTheReadsOfItsOwnOffsets(t *testing.T) {
	check := func(t *testing.T, recent bool, damage func([]byte)) {
		f := newFixture(t)
		f.recent = recent
		batches := pairs(t, 10, 12, 14, 16)
		f.add(0, batches...)
		damage(batches[1].Bytes)
		f.write(f.segments[0].Name, bytesOf(batches...))
		for _, cached := range []bool{false, true} {
			if cached {
				f.CachePosition(f.segments[0].File, 12, batchSize)
			}
			f.requireReadFails(from(12), errLost)
			f.requireReadFails(from(13), errLost)
			f.requireRead(14, 14, 16)
			f.requireRead(17, 16)
			f.requireRead(10, 10)
		}
		require.Equal(t, 1, f.logs.Len(), "a file is reported once")
	}
	for name, damage := range headerDamage {
		t.Run(name, func(t *testing.T) {
			check(t, false, damage)
			check(t, true, damage)
		})
	}
	t.Run("records", func(t *testing.T) { check(t, false, func(b []byte) { b[batchSize-2]++ }) })
}

func TestWrongLengthIsFoundByTheCRC(t *testing.T) {
	f := newFixture(t)
	f.recent = true
	batches := pairs(t, 0, 2, 4, 6)
	f.add(0, batches...)
	batches[1].Bytes[11]++
	f.write(f.segments[0].Name, bytesOf(batches...))
	f.requireRead(0, 0)
	available, _, err := f.Available(4, 1000)
	require.NoError(t, err)
	require.EqualValues(t, 2*batchSize, available, "the wrong position is not cached")
	f.requireRead(4, 4, 6)
}

func TestLengthInAnInvalidHeaderIsNotUsed(t *testing.T) {
	f := newFixture(t)
	batches := pairs(t, 0, 2)
	headerDamage["magic"](batches[1].Bytes)
	f.add(0, batches...)
	available, _, err := f.Available(2, 1000)
	require.NoError(t, err)
	require.EqualValues(t, record.HeaderSize, available)
	f.CachePosition(f.segments[0].File, 2, batchSize)
	f.requireReadFails(backend.Read{Offset: 2, MaxBytes: 1}, errLost)
}

func TestCRCsOfRecentBatchesAreLeftToTheClient(t *testing.T) {
	f := newFixture(t)
	f.recent = true
	b := sized(t, 0, batchSize)
	b.Bytes[batchSize-2]++
	f.add(0, b)
	got, _, err := f.Read(from(0))
	require.NoError(t, err)
	require.Equal(t, b.Bytes, got)
}

func TestWrongPositionIsSearchedAgain(t *testing.T) {
	for _, pos := range []int64{0, batchSize + 1, 2 * batchSize, 3*batchSize - 1} {
		f := newFixture(t)
		f.add(0, pairs(t, 0, 2, 4)...)
		f.CachePosition(f.segments[0].File, 2, pos)
		f.requireRead(2, 2, 4)
	}
}

func TestTruncatedFileFailsTheRead(t *testing.T) {
	for _, left := range []int{0, 10, record.HeaderSize, batchSize - 1} {
		f := newFixture(t)
		f.recent = true
		batches := pairs(t, 0, 2)
		f.add(0, batches...)
		f.write(f.segments[0].Name, bytesOf(batches...)[:batchSize+left])
		// The buffer still has the bytes that the file has lost.
		got, err := f.read(backend.Read{MaxBytes: 1000, Buf: bytesOf(batches...)})
		require.NoError(t, err)
		require.Equal(t, []int64{0}, got)
		for _, maxBytes := range []int{1, 1000} {
			f.CachePosition(f.segments[0].File, 2, batchSize)
			_, err = f.read(backend.Read{Offset: 2, MaxBytes: maxBytes, AtLeastOne: true, Buf: slices.Clone(batches[1].Bytes)})
			require.ErrorIs(t, err, backend.ErrStorage)
			require.ErrorIs(t, err, backend.ErrUnreadable)
		}
	}
}

func TestSegmentThatLacksItsLastOffsetsFailsTheRead(t *testing.T) {
	f := newFixture(t)
	f.add(0, pairs(t, 0, 2)...)
	f.segments[0].Next = 6
	f.endAt(6)
	f.requireReadFails(from(4), segment.ErrDamaged)
}

func TestFailedOperationFailsTheRead(t *testing.T) {
	for _, c := range []struct {
		kind  errorfs.OpKind
		after int
		req   backend.Read
	}{
		{errorfs.OpOpen, 0, from(0)},
		{errorfs.OpOpen, 0, from(2)},
		{errorfs.OpFileReadAt, 0, from(0)},
		{errorfs.OpFileReadAt, 0, from(2)},
		{errorfs.OpFileReadAt, 1, from(2)},
		{errorfs.OpFileReadAt, 1, backend.Read{AtLeastOne: true}},
	} {
		f := newFixture(t)
		f.recent = true
		f.add(0, pairs(t, 0, 2)...)
		f.failAfter(c.kind, c.after)
		f.requireReadFails(c.req, syscall.EIO)
		f.fault = nil
		f.requireRead(2, 2)
	}
}

func TestReadThatFailsAgainAfterTheSearchIsAnError(t *testing.T) {
	f := newFixture(t)
	f.add(0, pairs(t, 0)...)
	f.fault = func(errorfs.Op) error {
		if f.reads%2 == 1 {
			return syscall.EIO
		}
		return nil
	}
	f.requireReadFails(from(0), syscall.EIO)
	f.fault = nil
}

func TestReadFindsTheReplacementOfItsSegment(t *testing.T) {
	for _, offset := range []int64{0, 2} {
		f := newFixture(t)
		f.add(0, pairs(t, 0, 2, 4)...)
		f.afterLookup = func() { f.replace(pairs(t, 4)...) }
		f.requireRead(offset, 4)
		require.Zero(t, f.logs.Len())
	}
}
