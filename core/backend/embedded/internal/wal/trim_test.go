package wal

import (
	"context"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/disktest"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func storeNeighbor(b *Backlog) bool { return b.Segment == neighbor }

// twoSegments returns a log whose only file has "ab" for neighbor, and "cdef" for segment.
func twoSegments(t *testing.T, disk *disktest.Disk) *Log {
	l := load(t, disk)
	commit(l, neighbor, 0, "ab")
	commit(l, segment, 0, "cd")
	commit(l, segment, 2, "ef")
	return l
}

func TestTrimKeepsOnlyWhatWasNotStored(t *testing.T) {
	disk := disktest.New()
	l := twoSegments(t, disk)
	trim := func(store func(*Backlog) bool) []string {
		return changes(disk, func() { require.NoError(t, l.Trim(t.Context(), nil, store)) })
	}
	require.Equal(t, []string{"remove /SYNCED-1-174", "sync /"}, trim(storeNone))
	require.Equal(t, []string{
		"sync /", "create /wal/rewrite.tmp", "write /wal/rewrite.tmp", "sync /wal/rewrite.tmp", "rename /wal/rewrite.tmp",
		"remove /wal/rewrite.tmp", "sync /wal",
	}, trim(storeNeighbor))
	require.False(t, l.Holds(neighbor))
	require.EqualValues(t, 2*groupHeaderSize+2*(entryHeaderSize+2), l.size, "a group with the entries, and an empty one")
	require.Equal(t, map[Segment]string{segment: "cdef"}, restored(t, l))

	commit(l, segment, 4, "gh")
	require.Equal(t, map[Segment]string{segment: "cdefgh"}, restored(t, load(t, disk)))
	from := int64(-1)
	trim(func(b *Backlog) bool {
		from = b.From
		return true
	})
	require.Zero(t, from)
	require.Zero(t, l.size)
	require.Nil(t, l.spare, "an idle log keeps no buffer")
	require.Zero(t, disk.TakeUnclosed())
}

func TestFailedTrimLosesNothingAndCanBeRepeated(t *testing.T) {
	for _, store := range []func(*Backlog) bool{storeNeighbor, storeAll} {
		for n, reached := 0, true; reached; n++ {
			disk := disktest.New()
			l := twoSegments(t, disk)
			path := l.files[0].path
			mend := disk.FailNth(n, syscall.EIO)
			err := l.Trim(t.Context(), nil, store)
			var op errorfs.Op
			op, reached = mend()
			ignored := op.Kind == errorfs.OpFileClose && op.Path == path
			require.Equal(t, reached && !ignored, err != nil, op)

			next := load(t, disk)
			require.Empty(t, next.Findings(true), op)
			if !store(&Backlog{Segment: segment}) {
				require.Equal(t, "cdef", restored(t, next)[segment], op)
			} else {
				require.Equal(t, err == nil, l.RemoveIfEmpty(), op)
			}

			require.NoError(t, l.Trim(t.Context(), nil, storeAll))
			require.False(t, disk.Stores(path), op)
			require.True(t, l.RemoveIfEmpty())
			require.False(t, disk.Has("/wal"), op)
		}
	}
}

func TestRemovalByAnEarlierProcessIsSyncedBeforeTheLogCountsAsEmpty(t *testing.T) {
	disk := disktest.New()
	earlier := twoSegments(t, disk)
	path := earlier.files[0].path
	require.NoError(t, disk.Remove(path))

	l := load(t, disk)
	require.False(t, l.RemoveIfEmpty())
	disk.Fail(errorfs.OpRemove, "SYNCED", fs.ErrNotExist) // as good as removed
	require.NoError(t, l.Trim(t.Context(), nil, storeAll))
	require.False(t, disk.Stores(path))
	require.True(t, l.RemoveIfEmpty())
}

func TestFileThatShrinksUnderARunningLogIsDamaged(t *testing.T) {
	disk := disktest.New()
	l := twoSegments(t, disk)
	disk.Fail(errorfs.OpFileReadAt, ".wal", syscall.EIO)
	require.ErrorIs(t, l.Trim(t.Context(), nil, storeNeighbor), syscall.EIO, "an unreadable one need not be")
	disk.Inject(nil)
	disktest.CreateWith(t, disk, l.files[0].path, "")
	require.ErrorContains(t, l.backlogs(l.files)[segment].Restore(new(image), 0), "has been damaged")
	require.ErrorContains(t, l.Trim(t.Context(), nil, storeNeighbor), "has been damaged")
}

// positions notes where it is written to, and fails at one position.
type positions struct {
	written []int64
	failing int64
}

func (w *positions) WriteAt(p []byte, at int64) (int, error) {
	w.written = append(w.written, at)
	if at == w.failing {
		return 0, syscall.EIO
	}
	return len(p), nil
}

func TestRestoreJoinsAdjacentEntriesAndLeavesNoHole(t *testing.T) {
	disk := disktest.New()
	l := load(t, disk)
	commit(l, segment, 1, "a")
	commit(l, segment, 2, "b")
	commit(l, segment, 5, strings.Repeat("c", maxWrite))
	commit(l, segment, 5+maxWrite, "d")
	commit(l, segment, 7+maxWrite, "behind a hole")
	backlog := l.backlogs(l.files)[segment]
	want := []int64{1, 5, 5 + maxWrite}
	file := &positions{failing: -1}
	require.NoError(t, backlog.Restore(file, 5))
	require.Equal(t, want, file.written)

	for _, at := range want {
		require.ErrorIs(t, backlog.Restore(&positions{failing: at}, 5), syscall.EIO)
	}
	for _, kind := range []errorfs.OpKind{errorfs.OpOpen, errorfs.OpFileReadAt} {
		disk.Fail(kind, ".wal", syscall.EIO)
		require.ErrorIs(t, backlog.Restore(file, 5), syscall.EIO)
	}
}

func TestEntriesBehindDamageAreRestored(t *testing.T) {
	disk := disktest.New()
	require.NoError(t, disk.MkdirAll("/wal", volume.DirMode))
	disktest.CreateWith(t, disk, "/wal/"+fileID{1, salt}.name(), string(slices.Concat(group(0, "ab")[1:], group(2, "cd"))))
	require.Equal(t, map[Segment]string{segment: "\x00\x00cd"}, restored(t, load(t, disk)))
}

func TestCanceledTrimKeepsEverything(t *testing.T) {
	disk := disktest.New()
	l := twoSegments(t, disk)
	ctx, cancel := context.WithCancel(t.Context())
	calls := 0
	require.Empty(t, changes(disk, func() {
		require.ErrorIs(t, l.Trim(ctx, func(context.Context) {}, func(*Backlog) bool {
			calls++
			cancel()
			return true
		}), context.Canceled)
	}))
	require.Equal(t, 1, calls)
}

// manySegments returns a log with an entry for each of n segments.
func manySegments(t *testing.T, n int64) *Log {
	l := load(t, disktest.New())
	for base := range n {
		l.Append(Entry{Segment{Base: base}, 0, []byte("a")}, func() {})
	}
	return l
}

func TestTrimKeepsItsPaceUntilTheAppendsCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := manySegments(t, 4)
		var stored atomic.Int32
		step, done := make(chan struct{}), make(chan error)
		pace := func(ctx context.Context) {
			select {
			case <-step:
			case <-ctx.Done():
			}
		}
		go func() { done <- l.Trim(t.Context(), pace, func(*Backlog) bool { return stored.Add(1) > 0 }) }()
		synctest.Wait()
		require.Zero(t, stored.Load())
		require.Zero(t, l.throttle.size(), "a new round has begun")
		step <- struct{}{}
		synctest.Wait()
		require.EqualValues(t, 1, stored.Load())

		half := strings.Repeat("x", int(l.throttle.dueAt()/2)-entryHeaderSize)
		commit(l, segment, 0, half)
		synctest.Wait()
		require.EqualValues(t, 2, stored.Load(), "half of the next round has arrived")
		commit(l, segment, int64(len(half)), half)
		require.NoError(t, <-done)
		require.EqualValues(t, 4, stored.Load())
		require.EqualValues(t, 4, l.throttle.trim.finished)
		require.True(t, l.Holds(segment), "what has arrived meanwhile is left to the next trim")
		require.Len(t, load(t, l.fs).inherited, 1, "and so is its witness")

		require.NoError(t, l.Trim(t.Context(), nil, storeAll))
		require.NoError(t, l.Trim(t.Context(), pace, storeAll), "an empty log does not wait")
	})
}

func TestUrgentTrimHasALimitOnConcurrency(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := manySegments(t, volume.ConcurrentSyncs+1)
		var begun atomic.Int32
		proceed, done := make(chan struct{}), make(chan error)
		go func() {
			done <- l.Trim(t.Context(), nil, func(*Backlog) bool {
				begun.Add(1)
				<-proceed
				return true
			})
		}()
		synctest.Wait()
		require.EqualValues(t, volume.ConcurrentSyncs, begun.Load())
		close(proceed)
		require.NoError(t, <-done)
	})
}

func TestViewShowsWhatAReplayWouldLeave(t *testing.T) {
	disk := disktest.New()
	l := load(t, disk)
	for base, e := range []Entry{{Position: 1, Data: []byte("B")}, {Position: 4, Data: []byte("E")}, {Position: 3, Data: []byte("DE")}} {
		commit(l, Segment{Base: int64(base)}, e.Position, string(e.Data))
	}
	paths := []string{"/inside", "/behind a hole", "/longer", "/untouched"}
	for _, path := range paths {
		disktest.CreateWith(t, disk, path, "abc")
	}
	view := load(t, disk).View(func(s Segment) string { return paths[s.Base] }, wholeFile)

	names, err := view.List("/")
	require.NoError(t, err)
	require.Equal(t, []string{"behind a hole", "inside", "longer", "untouched", "wal"}, names)
	_, err = view.List("/wal")
	require.ErrorIs(t, err, fs.ErrNotExist)

	read := func(path string) (string, error) {
		info, err := view.Stat(path)
		if err != nil {
			return "", err
		}
		in, err := view.Open(path)
		if err != nil {
			return "", err
		}
		data := make([]byte, info.Size())
		_, err = in.ReadAt(data, 0)
		return string(data), err
	}
	for i, want := range []string{"aBc", "abc", "abcDE", "abc"} {
		for n, reached := 0, true; reached; n++ {
			mend := disk.FailNth(n, syscall.EIO)
			got, err := read(paths[i])
			var op errorfs.Op
			op, reached = mend()
			if reached && op.Kind != errorfs.OpFileClose {
				require.ErrorIs(t, err, syscall.EIO, op)
				continue
			}
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
	}

	in, err := view.Open("/longer")
	require.NoError(t, err)
	for at, want := range map[int64]string{2: "cDE\x00", 4: "E\x00\x00\x00", 9: "\x00\x00\x00\x00"} {
		data := []byte("????")
		n, err := in.ReadAt(data, at)
		require.Equal(t, io.EOF, err)
		require.Equal(t, want, string(data))
		require.Len(t, strings.Trim(want, "\x00"), n)
	}
}
