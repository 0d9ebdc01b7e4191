package batchcache

import (
	"bytes"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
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
					run, _ := p.AppendBatches(View{}, nil, at, math.MaxInt64, 1<<20, true)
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
	require.LessOrEqual(t, c.Bytes(), int64(budget))
}

// What a connection that was given up may still look at is never lent again.
func TestLostMemoryIsNotLent(t *testing.T) {
	t.Parallel()
	_, buffer := new(Pool).Clone(make([]byte, minPooled))
	c := New(1 << 20)
	p := c.NewPartition()
	p.AddBatches([]record.Batch{recordtest.Values("x").Batch(t)}, []*Buffer{buffer})
	require.EqualValues(t, 2, buffer.refs.Load())
	p.remove(c.oldest(Tail))
	require.EqualValues(t, 1, buffer.refs.Load(), "its writer keeps it for good")
}

// add caches a batch of one offset that costs 1000 bytes.
func add(p *Partition, class Class, offset int64) {
	b := record.Batch{BaseOffset: offset, Bytes: make([]byte, 1000-entryOverhead)}
	p.AddRebuilt(View{}, p.Invalidations(), []Batch{{Batch: b, Class: class}})
}

func cached(p *Partition) (offsets []int64) {
	for _, e := range p.batches {
		offsets = append(offsets, e.first)
	}
	return offsets
}

func TestAheadRoom(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := New(4000)
		p := c.NewPartition()
		add(p, Ahead, 1)
		time.Sleep(ttl / 2)
		add(p, Ahead, 0)
		add(p, Ahead, 5)
		require.Zero(t, c.AheadRoom())
		p.AppendBatches(View{}, nil, 5, 6, 1000, false)
		require.EqualValues(t, 1000, c.AheadRoom())
		time.Sleep(ttl / 2)
		require.EqualValues(t, 2000, c.AheadRoom(), "the reader of offset 1 has gone")
		p.Clear()
		require.EqualValues(t, 3000, c.AheadRoom())
		for offset := range int64(4) {
			add(p, Tail, offset)
		}
		require.EqualValues(t, 1500, c.AheadRoom(), "the tail keeps its half")
	})
}

func TestEviction(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		then          func(lagging *Partition)
		tail, lagging []int64
	}{
		"a lone reader takes little": {func(*Partition) {}, []int64{4, 5, 6, 7, 8, 9}, []int64{9, 100}},
		"readers that share take half": {
			func(p *Partition) { p.AppendBatches(View{}, nil, 0, 1, 1000, false) }, []int64{6, 7, 8, 9}, []int64{7, 8, 9, 100},
		},
		"an old tail gives up half": {func(*Partition) { time.Sleep(ttl) }, []int64{6, 7, 8, 9}, []int64{7, 8, 9, 100}},
	} {
		synctest.Test(t, func(t *testing.T) {
			cache := New(8000)
			tail, lagging := cache.NewPartition(), cache.NewPartition()
			for offset := range int64(10) {
				add(tail, Tail, offset)
			}
			require.Len(t, cached(tail), 8)
			add(lagging, Ahead, 100) // it outlasts what has been read
			add(lagging, Behind, 0)
			c.then(lagging)
			for offset := range int64(10) {
				add(lagging, Behind, offset)
			}
			require.Equal(t, c.tail, cached(tail), name)
			require.Equal(t, c.lagging, cached(lagging), name)
			for offset := range int64(10) {
				add(tail, Tail, 10+offset)
			}
			require.Contains(t, cached(lagging), int64(100), "producers do not evict it either")
			require.EqualValues(t, 8000, cache.Bytes())
			for offset := range int64(20) {
				time.Sleep(ttl)
				add(tail, Tail, 20+offset)
			}
			require.Len(t, cached(tail), 8, "when the readers have gone, the tail gets everything back")
		})
	}
}

func TestRebuiltBatchesFillTheHoles(t *testing.T) {
	t.Parallel()
	c := New(1 << 20)
	p := c.NewPartition()
	add(p, Tail, 2)
	add(p, Tail, 5)
	var batches []Batch
	for offset := range int64(8) {
		batches = append(batches, Batch{Batch: record.Batch{BaseOffset: offset}, Class: Ahead})
	}
	p.AddRebuilt(View{}, p.Invalidations(), batches)
	require.Equal(t, []int64{0, 1, 2, 3, 4, 5, 6, 7}, cached(p))
	require.EqualValues(t, 2*1000+6*entryOverhead, c.Bytes())
}

func TestOutdatedBatchesAreNotCached(t *testing.T) {
	t.Parallel()
	p := New(1 << 20).NewPartition()
	p.AddBatches([]record.Batch{recordtest.Values("produced").Batch(t)}, nil)
	add(p, Behind, 1)
	before := p.Invalidations()
	p.DropRebuilt()
	p.AddRebuilt(View{}, before, []Batch{{Batch: record.Batch{BaseOffset: 2}}})
	require.Equal(t, []int64{0}, cached(p))
	add(p, Behind, 1)
	require.False(t, p.Has(View{LogAppendTime: true}, 1), "its timestamps are of the other kind")
	require.Equal(t, []int64{0}, cached(p))
}

func TestFillersAreNotCached(t *testing.T) {
	t.Parallel()
	c := New(1 << 20)
	c.NewPartition().AddBatches([]record.Batch{message.NewFiller(1000)}, nil)
	require.Zero(t, c.Bytes())
}

func TestReadersThatShareGetLessAhead(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := New(4000)
		p := c.NewPartition()
		add(p, Behind, 0)
		p.AppendBatches(View{}, nil, 0, 1, 1000, false)
		require.EqualValues(t, 1000, c.AheadRoom())
		time.Sleep(ttl)
		require.EqualValues(t, 3000, c.AheadRoom())
	})
}

func TestLoadsCountTowardsTheBudget(t *testing.T) {
	t.Parallel()
	c := New(4000)
	p := c.NewPartition()
	for offset := range int64(4) {
		add(p, Behind, offset)
	}
	release := c.Reserve(2000)
	require.Equal(t, []int64{2, 3}, cached(p))
	require.EqualValues(t, 1000, c.AheadRoom())
	release()
	release()
	require.EqualValues(t, 3000, c.AheadRoom())
	c.Reserve(5000)
	require.Empty(t, cached(p))
}

func TestReservedMemoryIsNotFree(t *testing.T) {
	t.Parallel()
	c := New(minPooled)
	p := c.NewPartition()
	release := c.Reserve(1)
	require.False(t, p.Wants(minPooled))
	release()
	require.True(t, p.Wants(minPooled))
}
