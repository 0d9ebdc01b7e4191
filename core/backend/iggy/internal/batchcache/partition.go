package batchcache

import (
	"math"
	"slices"
	"sort"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record"
)

// Partition is one partition's part of a Cache. The cache's mutex guards it.
type Partition struct {
	cache   *Cache
	batches []*entry // ascending, without overlaps
	polled  []*entry
}

// Len returns the number of cached batches.
func (p *Partition) Len() int {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	return len(p.batches)
}

// AddBatches caches batches with ascending offsets. buffers has the buffer of each batch,
// or is empty. The cache takes its own references.
func (p *Partition) AddBatches(batches []record.Batch, buffers []*Buffer) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	for i, b := range batches {
		if n := len(p.batches); n > 0 && b.BaseOffset < p.batches[n-1].next {
			p.clear() // an offset was assigned twice, so the log has been replaced
		}
		// A record without a timestamp gets the server's time, which only a poll shows.
		if b.MaxTimestamp < 0 || b.BaseTimestamp < 0 && !b.LogAppendTime() {
			continue
		}
		e := &entry{owner: p, first: b.BaseOffset, next: b.LastOffset() + 1, batch: b.Bytes}
		if i < len(buffers) {
			e.buffer = buffers[i]
		}
		e.cost = e.buffer.Cost(len(b.Bytes)) + entryOverhead
		if p.cache.add(e) {
			e.buffer.retain()
			p.batches = append(p.batches, e)
		}
	}
}

// InsertBatch caches a batch anywhere in the log, unless it overlaps another. The cache keeps
// its bytes.
func (p *Partition) InsertBatch(b record.Batch) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	e := &entry{owner: p, first: b.BaseOffset, next: b.LastOffset() + 1, batch: b.Bytes, cost: int64(len(b.Bytes)) + entryOverhead}
	if i := p.seek(e.first); (i == len(p.batches) || p.batches[i].first >= e.next) && p.cache.add(e) {
		p.batches = slices.Insert(p.batches, p.seek(e.first), e) // add may have evicted some
	}
}

// seek returns the index of the first batch that ends after the offset.
func (p *Partition) seek(offset int64) int {
	return sort.Search(len(p.batches), func(i int) bool { return p.batches[i].next > offset })
}

// AppendBatches appends consecutive batches to dst, starting with the one that contains
// offset. They begin before end and take at most maxBytes, but with atLeastOne the first
// may be larger. next is the offset after the last of them, or offset if there is none.
func (p *Partition) AppendBatches(dst []byte, offset, end int64, maxBytes int, atLeastOne bool) (out []byte, next int64) {
	run, size := make([]*entry, 0, 16), 0
	p.cache.mu.Lock()
	for _, e := range p.batches[p.seek(offset):] {
		if e.first > offset || e.first >= end || size+len(e.batch) > maxBytes && !atLeastOne {
			break
		}
		e.buffer.retain()
		run, offset, size, atLeastOne = append(run, e), e.next, size+len(e.batch), false
	}
	p.cache.mu.Unlock()

	dst = slices.Grow(dst, size)
	for _, e := range run {
		dst = append(dst, e.batch...)
		e.buffer.Release()
	}
	return dst, offset
}

// Find reports whether a batch contains the offset. first is the base offset of that
// batch or else of the next one, and math.MaxInt64 if there is none.
func (p *Partition) Find(offset int64) (found bool, first int64) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	i := p.seek(offset)
	if i == len(p.batches) {
		return false, math.MaxInt64
	}
	return p.batches[i].first <= offset, p.batches[i].first
}

// EstimateBytes returns the size of the records from offset to end, up to limit. An
// offset that is not cached counts as meanSize bytes.
func (p *Partition) EstimateBytes(offset, end int64, meanSize float64, limit int64) int64 {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	sum := 0.0
	for i := p.seek(offset); offset < end && sum < float64(limit); i++ {
		if i == len(p.batches) {
			sum += float64(end-offset) * meanSize
			break
		}
		e := p.batches[i]
		if e.first > offset {
			sum += float64(min(e.first, end)-offset) * meanSize
		}
		if e.first < end {
			sum += float64(len(e.batch))
		}
		offset = e.next
	}
	return int64(min(math.Ceil(sum), float64(limit)))
}

// AddPolled keeps at least one message for the next read. cost is the memory of the whole
// response, which the messages keep alive.
func (p *Partition) AddPolled(polled driver.Polled, cost int64) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	messages := polled.Messages
	e := &entry{
		owner: p, first: int64(messages[0].Header.Offset), next: int64(messages[len(messages)-1].Header.Offset) + 1,
		polled: polled, cost: cost + entryOverhead,
	}
	for len(p.polled) >= maxPolled {
		p.cache.remove(p.polled[0])
	}
	if p.cache.add(e) {
		p.polled = append(p.polled, e)
	}
}

// PolledEnd returns the first offset, from the given one on, for which TakePolled would
// return no messages.
func (p *Partition) PolledEnd(offset int64) int64 {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	for {
		i := slices.IndexFunc(p.polled, func(e *entry) bool { return e.contains(offset) })
		if i < 0 {
			return offset
		}
		offset = p.polled[i].next
	}
}

// TakePolled removes and returns the polled messages from an offset on, and their cost.
func (p *Partition) TakePolled(offset int64) (polled driver.Polled, cost int64) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	for _, e := range p.polled {
		if e.contains(offset) {
			p.cache.remove(e)
			messages := e.polled.Messages
			i := sort.Search(len(messages), func(i int) bool { return int64(messages[i].Header.Offset) >= offset })
			e.polled.Messages = messages[i:]
			return e.polled, e.cost - entryOverhead
		}
	}
	return driver.Polled{}, 0
}

// DropBefore evicts the entries that have only offsets below the given one.
func (p *Partition) DropBefore(offset int64) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	for len(p.batches) > 0 && p.batches[0].next <= offset {
		p.cache.remove(p.batches[0])
	}
	for i := len(p.polled) - 1; i >= 0; i-- {
		if e := p.polled[i]; e.next <= offset {
			p.cache.remove(e)
		}
	}
}

// DropBatchesBelow evicts the batches that have any offset below the given one.
func (p *Partition) DropBatchesBelow(offset int64) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	for len(p.batches) > 0 && p.batches[0].first < offset {
		p.cache.remove(p.batches[0])
	}
}

// Clear evicts all entries.
func (p *Partition) Clear() {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	p.clear()
}

func (p *Partition) clear() {
	for _, e := range slices.Concat(p.batches, p.polled) {
		p.cache.unlink(e)
	}
	p.batches, p.polled = nil, nil
}
