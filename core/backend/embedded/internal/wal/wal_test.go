package wal

import (
	"bytes"
	"io"
	"math"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/volume"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const salt = 0x0123456789abcdef

var segment = Segment{Topic: uuid.UUID{0: 0xaa, 15: 0xbb}, Partition: 2, Base: 3}

func group(position int64, data string) []byte {
	return sealGroup(appendEntry(beginGroup(nil), Entry{segment, position, []byte(data)}), salt)
}

// parsed returns what a file has, and the entries of segment.
func parsed(t *testing.T, data []byte, salt uint64) (c contents, entries []Entry) {
	c, err := parse(bytes.NewReader(data), int64(len(data)), salt)
	require.NoError(t, err)
	for _, at := range c.entries[segment] {
		entries = append(entries, Entry{segment, at.position, data[at.offset:][:at.size]})
	}
	return c, entries
}

func TestCrashLeavesNoDamage(t *testing.T) {
	first := group(0, "ab")
	data := slices.Concat(first, group(2, "cd"))
	for end := len(first); end < len(data); end++ {
		changed := slices.Clone(data)
		changed[end] ^= 0xff
		for _, torn := range [][]byte{data[:end], changed} {
			c, entries := parsed(t, torn, salt)
			require.Equal(t, []Entry{{segment, 0, []byte("ab")}}, entries, "byte %d", end)
			require.Len(t, c.entries, 1)
			require.EqualValues(t, len(first), c.intact)
			require.False(t, c.damaged, "byte %d", end)
		}
	}
}

func TestDamageIsFoundAndSkipped(t *testing.T) {
	first := group(0, "ab")
	for bit := range 8 * len(first) {
		data := slices.Concat(first, group(2, "cd"))
		data[bit/8] ^= 1 << (bit % 8)
		c, entries := parsed(t, data, salt)
		require.True(t, c.damaged, "bit %d", bit)
		require.Equal(t, []Entry{{segment, 2, []byte("cd")}}, entries)
	}
}

func TestGroupOfAnotherFileIsIgnored(t *testing.T) {
	c, _ := parsed(t, slices.Concat(group(0, "a"), group(1, "b")), salt+1)
	require.Equal(t, contents{entries: map[Segment][]location{}, tail: Garbled}, c)
}

func TestGroupIsFoundAfterLongDamage(t *testing.T) {
	for length := searchSize - 10; length < searchSize+10; length++ {
		c, entries := parsed(t, append(make([]byte, length), group(2, "cd")...), salt)
		require.True(t, c.damaged)
		require.Equal(t, []Entry{{segment, 2, []byte("cd")}}, entries, length)
	}
}

func largeDisk() int64 { return math.MaxInt64 }

func newLog(files *volume.FS, maxBytes int64) *Log {
	return New(files, "/wal", Options{MaxBytes: maxBytes, Usable: largeDisk, WitnessDir: "/", Run: func(commit func() error) error { return commit() }})
}

func TestEntryThatChangesAfterTheScanIsNotRestored(t *testing.T) {
	files := volume.NewMemoryFS()
	log := newLog(files, 1000)
	<-log.Append(Entry{segment, 0, []byte("ab")}, func() {}).Start()
	log.Close()
	log = newLog(files, 1000)
	_, err := log.Load()
	require.NoError(t, err)
	require.NoError(t, files.WriteFile(log.files[0].path, group(0, "xy")))
	require.ErrorContains(t, log.backlogs(log.files)[segment].Restore(nil, 0), "has been damaged")
}

func TestLargeBacklogIsWrittenAndKeptInSeveralGroups(t *testing.T) {
	files := volume.NewMemoryFS()
	log := newLog(files, 1<<30)
	other := Segment{Base: 1}
	var want []byte
	var order []int
	var commits []*Commit
	for i := range 5 {
		data := bytes.Repeat([]byte{byte(i)}, maxGroup/2)
		commits = append(commits, log.Append(Entry{segment, int64(len(want)), data}, func() { order = append(order, i) }))
		want = append(want, data...)
	}
	<-log.Append(Entry{other, 0, []byte("a")}, func() {}).Start()
	require.Len(t, slices.Compact(commits), 3)
	require.Equal(t, []int{0, 1, 2, 3, 4}, order)

	require.NoError(t, log.Trim(t.Context(), nil, func(b *Backlog) bool { return b.Segment == other }))
	log.Close()
	var got []byte
	require.NoError(t, log.backlogs(log.files)[segment].entries(0, func(e Entry) error { got = append(got, e.Data...); return nil }))
	require.True(t, bytes.Equal(want, got))
	info, err := files.Stat(log.files[0].path)
	require.NoError(t, err)
	require.Equal(t, info.Size(), log.size)
	require.EqualValues(t, 4*groupHeaderSize+5*entryHeaderSize+len(want), log.size, "three groups with entries, and an empty one")
}

func wholeFile(_ *Backlog, size int64) (int64, error) { return size, nil }

func TestViewAgreesWithRestore(t *testing.T) {
	files := volume.NewMemoryFS()
	log := newLog(files, 1000)
	for _, e := range []Entry{{segment, 1, []byte("BC")}, {segment, 4, []byte("EF")}, {segment, 6, []byte("G")}, {segment, 8, []byte("behind a hole")}} {
		<-log.Append(e, func() {}).Start()
	}
	log.Close()
	out, err := files.Create("/segment", vfs.WriteCategoryUnspecified)
	require.NoError(t, err)
	require.NoError(t, writeAndSync(out, []byte("abcde")))

	log = newLog(files, 1000)
	_, err = log.Load()
	require.NoError(t, err)
	in, err := log.View(func(Segment) string { return "/segment" }, wholeFile).Open("/segment")
	require.NoError(t, err)
	const want = "aBCdEFG"
	for from := range len(want) + 1 {
		for n := range 10 {
			got, err := io.ReadAll(io.NewSectionReader(in, int64(from), int64(n)))
			require.NoError(t, err)
			require.Equal(t, want[from:min(from+n, len(want))], string(got))
		}
	}
	require.False(t, log.RemoveIfEmpty())
	require.NoError(t, log.Trim(t.Context(), nil, func(b *Backlog) bool { return b.Restore(out, 5) == nil }))
	require.True(t, log.RemoveIfEmpty())
	in, err = files.Open("/segment")
	require.NoError(t, err)
	got, err := io.ReadAll(in)
	require.NoError(t, err)
	require.Equal(t, want, string(got))
}

func FuzzParse(f *testing.F) {
	f.Add(slices.Concat(group(0, "ab"), group(2, "cd")))
	f.Add(group(0, "ab")[groupHeaderSize:])
	f.Fuzz(func(t *testing.T, data []byte) {
		// The second has a valid checksum, so that its entries are parsed.
		for _, file := range [][]byte{data, sealGroup(append(beginGroup(nil), data...), salt)} {
			c, _ := parsed(t, file, salt)
			size := 0
			for _, entries := range c.entries {
				for _, e := range entries {
					require.GreaterOrEqual(t, e.position, int64(0))
					size += entryHeaderSize + int(e.size)
				}
			}
			require.LessOrEqual(t, int64(size), c.intact)
			require.LessOrEqual(t, c.intact, int64(len(file)))
		}
	})
}
