package embedded_test

import (
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/filerange"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
)

// rangeStore is a store on disk with one topic. Partition 0 has ten batches of two records.
type rangeStore struct {
	*embedded.Store
	t         *testing.T
	p         backend.Partition
	file      string
	batchSize int
}

func newRangeStore(t *testing.T, valueSize int) rangeStore {
	dir := filepath.Join(t.TempDir(), "data")
	s := rangeStore{t: t, Store: embeddedtest.Open(t, func(c *embedded.Config, o *embedded.Options) {
		c.Dir = dir
		c.OpenFiles = embedded.MinOpenFiles
		o.FS = nil
	})}
	topic, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 2 * embedded.MinOpenFiles})
	require.NoError(t, err)
	s.p.Topic = topic.ID
	batch := recordtest.Values(strings.Repeat("v", valueSize), "w")
	for range 10 {
		s.add(0, batch)
	}
	files, err := filepath.Glob(filepath.Join(dir, "*", "*", s.SegmentFiles(s.p)[0]))
	require.NoError(t, err)
	require.Len(t, files, 1)
	s.file, s.batchSize = files[0], len(batch.Bytes())
	return s
}

func (s rangeStore) add(index int32, batch recordtest.Batch) {
	a := backend.Append{Partition: backend.Partition{Topic: s.p.Topic, Index: index}, Batch: batch.Batch(s.t)}
	require.NoError(s.t, s.Append(s.t.Context(), []backend.Append{a})[0].Err)
}

func (s rangeStore) readRange(offset int64, maxBytes int) (rangelog.Batches, bool) {
	return fastpath.Of(s.Store).Ranges(s.t.Context(), rangelog.Request{Partition: s.p, Offset: offset, MaxBytes: maxBytes})
}

func (s rangeStore) copied(offset int64, maxBytes int) []byte {
	b, _, err := s.Read(s.t.Context(), backend.Read{Partition: s.p, Offset: offset, MaxBytes: maxBytes})
	require.NoError(s.t, err)
	return b
}

// sendRange sends a range through a TCP connection, and closes it.
func sendRange(t *testing.T, r *filerange.Range) ([]byte, error) {
	defer r.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	far, err := l.Accept()
	require.NoError(t, err)
	defer far.Close()
	raw, err := near.(*net.TCPConn).SyscallConn()
	require.NoError(t, err)
	sent := make(chan error, 1)
	go func() {
		_, err := r.Send(raw)
		near.Close()
		sent <- err
	}()
	got, err := io.ReadAll(far)
	require.NoError(t, err)
	return got, <-sent
}

func TestRangeHoldsWhatReadReturns(t *testing.T) {
	s := newRangeStore(t, 50<<10)
	for _, c := range []struct {
		offset, records int64
		maxBytes        int
	}{{0, 20, 1 << 20}, {5, 16, 1 << 20}, {0, 8, 4 * s.batchSize}, {2, 6, 4*s.batchSize - 1}} {
		b, ok := s.readRange(c.offset, c.maxBytes)
		require.True(t, ok, c)
		require.Equal(t, []int64{c.records, c.offset&^1 + c.records - 1, 20}, []int64{b.Records, b.LastOffset, b.Bounds.End})
		got, err := sendRange(t, b.Range)
		require.NoError(t, err)
		require.Equal(t, s.copied(c.offset, c.maxBytes), got)
	}
}

func TestRangesAreDeclined(t *testing.T) {
	require.Nil(t, fastpath.Of(embeddedtest.Open(t)).Ranges, "files in memory")
	s := newRangeStore(t, 50<<10)
	require.Nil(t, fastpath.Of(s).Ranges, "a wrapper")
	declined := func(s rangeStore, offset int64, why string) {
		_, ok := s.readRange(offset, 1<<20)
		require.False(t, ok, why)
	}
	declined(s, 18, "a small read")
	declined(s, 20, "the log end")
	declined(s, 21, "out of range")
	small := newRangeStore(t, 8<<10)
	for range 20 {
		small.add(0, recordtest.Values(strings.Repeat("v", 8<<10)))
	}
	declined(small, 0, "small batches")

	file, err := os.OpenFile(s.file, os.O_RDWR, 0)
	require.NoError(t, err)
	defer file.Close()
	for field, at := range map[string]int{"base offset": 7, "length": 11, "magic": 16} {
		pos, old := int64(5*s.batchSize+at), make([]byte, 1)
		_, err = file.ReadAt(old, pos)
		require.NoError(t, err)
		_, err = file.WriteAt([]byte{old[0] ^ 1}, pos)
		require.NoError(t, err)
		declined(s, 0, "a damaged "+field)
		_, err = file.WriteAt(old, pos)
		require.NoError(t, err)
	}

	require.NoError(t, s.Reopen())
	b, ok := s.readRange(0, 1<<20)
	require.True(t, ok, "intact batches from before the start")
	b.Close()
	_, err = file.WriteAt([]byte{0xff}, int64(5*s.batchSize+1000))
	require.NoError(t, err)
	declined(s, 0, "a damaged value from before the start")
}

func TestRangeOutlivesItsFile(t *testing.T) {
	s := newRangeStore(t, 50<<10)
	want := s.copied(0, 1<<20)
	b, ok := s.readRange(0, 1<<20)
	require.True(t, ok)
	require.NoError(t, s.DeleteTopic(t.Context(), s.p.Topic))
	require.NoError(t, s.Reopen())
	require.NoFileExists(t, s.file)
	got, err := sendRange(t, b.Range)
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestRangesCountAsOpenFiles(t *testing.T) {
	s := newRangeStore(t, 50<<10)
	var open []rangelog.Batches
	for i := range int32(2 * embedded.MinOpenFiles) {
		s.add(i, recordtest.Values(strings.Repeat("v", 50<<10)))
		if i > embedded.MinOpenFiles {
			if b, ok := s.readRange(0, 1<<20); ok {
				open = append(open, b)
			}
		}
		require.LessOrEqual(t, s.OpenFiles()+len(open), embedded.MinOpenFiles)
	}
	require.Len(t, open, embedded.MinOpenFiles/4)
	for _, b := range open {
		b.Close()
	}
	b, ok := s.readRange(0, 1<<20)
	require.True(t, ok)
	b.Close()
}

// After a failure, the client's next fetch uses Read.
func TestFailedRangeDisablesRanges(t *testing.T) {
	s := newRangeStore(t, 50<<10)
	require.NoError(t, os.Truncate(s.file, int64(10*s.batchSize-1)))
	b, ok := s.readRange(0, 1<<20)
	require.True(t, ok)
	_, err := sendRange(t, b.Range)
	require.ErrorIs(t, err, filerange.ErrFile)
	_, ok = s.readRange(0, 1<<20)
	require.False(t, ok)
	require.Len(t, s.copied(0, 1<<20), 9*s.batchSize)
}

func TestRangesAreDeclinedWithoutAPartition(t *testing.T) {
	s := newRangeStore(t, 1)
	s.p.Index = -1
	_, ok := s.readRange(0, 1<<20)
	require.False(t, ok, "an unknown partition")
	require.NoError(t, s.Close())
	_, ok = s.readRange(0, 1<<20)
	require.False(t, ok, "a closed store")
}
