package batchcache

import (
	"bytes"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestLoanSizes(t *testing.T) {
	t.Parallel()
	last := -1
	for n := minPooled; n < 1<<17; n++ {
		index, size := sizeClass(n)
		if size < n || size > n+n/classesPerOctave+1 || index < last {
			t.Fatalf("sizeClass(%d) = %d, %d after index %d", n, index, size, last)
		}
		last = index
		if again, same := sizeClass(size); again != index || same != size {
			t.Fatalf("sizeClass(%d) = %d, %d, want %d, %d", size, again, same, index, size)
		}
	}
	index, size := sizeClass(1 << 31)
	require.Less(t, index, len(new(Pool).classes))
	require.Equal(t, 1<<31, size)
}

func TestLoans(t *testing.T) {
	t.Parallel()
	var l Pool
	small, none := l.Clone([]byte("abc"))
	require.Nil(t, none)
	require.Equal(t, "abc", string(small))
	none.retain()
	none.Release()
	require.EqualValues(t, 3, none.Cost(3))

	want := bytes.Repeat([]byte("x"), minPooled+1)
	got, one := l.Clone(want)
	require.Equal(t, want, got)
	require.EqualValues(t, len(one.bytes), one.Cost(len(got)))
	one.retain()
	one.Release()
	require.EqualValues(t, 1, one.refs.Load(), "somebody still uses it")
	one.Release()
	require.Zero(t, one.refs.Load())
}

// Memory is not lent again while a reader copies it, however small the cache is.
func TestLentMemoryOfTheCache(t *testing.T) {
	t.Parallel()
	const writers, each, budget = 4, 300, 200 << 10
	var l Pool
	c := New(budget)
	var work sync.WaitGroup
	for w := range writers {
		p := c.NewPartition()
		var offset int64
		var mu sync.Mutex // of offset
		work.Go(func() {
			for i := range each {
				b := recordtest.Values(string(bytes.Repeat([]byte{byte('a' + i%26)}, 5000*(1+w)))).Batch(t)
				var one *Buffer
				b.Bytes, one = l.Clone(b.Bytes)
				b.SetBaseOffset(int64(i))
				p.AddBatches([]record.Batch{b}, []*Buffer{one})
				one.Release()
				mu.Lock()
				offset = int64(i)
				mu.Unlock()
			}
		})
		for range 2 {
			work.Go(func() {
				for range each {
					mu.Lock()
					at := offset
					mu.Unlock()
					run, _ := p.AppendBatches(nil, at, math.MaxInt64, 1<<20, true)
					for len(run) > 0 {
						batch, rest, err := record.Parse(run)
						run = rest
						if err != nil || !batch.ValidCRC() || batch.BaseOffset < at {
							t.Errorf("offset %d: %v, base offset %d", at, err, batch.BaseOffset)
							break
						}
					}
				}
			})
		}
	}
	work.Wait()
	require.LessOrEqual(t, c.bytes, int64(budget))
}

// What a connection that was given up may still look at is never lent again.
func TestLostMemoryIsNotLent(t *testing.T) {
	t.Parallel()
	_, buffer := new(Pool).Clone(make([]byte, minPooled))
	c := New(1 << 20)
	c.NewPartition().AddBatches([]record.Batch{recordtest.Values("x").Batch(t)}, []*Buffer{buffer})
	require.EqualValues(t, 2, buffer.refs.Load())
	c.remove(c.entries.Front().Value.(*entry))
	require.EqualValues(t, 1, buffer.refs.Load(), "its writer keeps it for good")
}

func TestPolledRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := New(4000)
		p := c.NewPartition()
		add := func(offset uint64) {
			p.AddPolled(driver.Polled{Messages: []iggcon.IggyMessage{{Header: iggcon.MessageHeader{Offset: offset}}}}, 1000-entryOverhead)
		}
		add(1)
		time.Sleep(polledTTL / 2)
		add(0)
		add(5)
		require.Zero(t, c.PolledRoom())
		require.EqualValues(t, 2, p.PolledEnd(0))
		p.TakePolled(5)
		require.EqualValues(t, 1000, c.PolledRoom())
		time.Sleep(polledTTL / 2)
		require.EqualValues(t, 2000, c.PolledRoom(), "the reader of offset 1 has gone")
		require.EqualValues(t, 1, p.PolledEnd(0))
		p.Clear()
		require.EqualValues(t, 3000, c.PolledRoom())
	})
}
