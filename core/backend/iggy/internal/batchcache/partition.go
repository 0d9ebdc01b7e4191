package batchcache

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/record"
)

// Partition is one partition's part of a Cache. The cache's mutex guards it.
type Partition struct {
	cache   *Cache
	batches []*entry // ascending, without overlaps
	view    View     // the view for which the batches are valid
	// invalidations rises whenever earlier polls become outdated, so that AddRebuilt can refuse their batches.
	invalidations int
	readAt        atomic.Int64 // the last call of ExpectConsumer, in Unix milliseconds; it needs no lock
}

// View is what a reader's batches depend on, besides the log: which offsets compaction hides, and which
// timestamps the records get. If a call has another view than the previous one, the batches that the
// change can affect are evicted.
type View struct {
	Compacted     *cleaner.State
	LogAppendTime bool
}

// Batch is a rebuilt batch. Its Buffer may be nil.
type Batch struct {
	record.Batch
	Buffer *Buffer
	Class  Class
}

// lock locks the cache, and evicts the batches that are not valid for a reader's view.
func (p *Partition) lock(v View) {
	p.cache.mu.Lock()
	if old := p.view; v != old {
		compacted := max(v.Compacted.End(), old.Compacted.End())
		p.drop(func(e *entry) bool { return e.first < compacted || e.rebuilt && v.LogAppendTime != old.LogAppendTime })
		p.view = v
	}
}

// Len returns the number of cached batches.
func (p *Partition) Len() int {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	return len(p.batches)
}

// ExpectConsumer notes that a consumer is near the end of the log, and so would fetch the next produced batches
// before they are evicted.
func (p *Partition) ExpectConsumer() { p.readAt.Store(time.Now().UnixMilli()) }

// Wants reports whether a produced batch of n bytes is worth copying into the cache. It is in any of these
// cases:
//
//   - The batch is small.
//   - ExpectConsumer was called within ttl.
//   - The cache has free memory for it.
//   - The oldest batch that is Behind, or else the oldest at the Tail, has been cached for at least ttl.
func (p *Partition) Wants(n int) bool {
	c := p.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	if n < minPooled || time.Since(time.UnixMilli(p.readAt.Load())) < ttl || c.used()+c.reserved+int64(n) <= c.budget {
		return true
	}
	oldest := cmp.Or(c.oldest(Behind), c.oldest(Tail))
	return oldest != nil && time.Since(oldest.added) >= ttl
}

// AddBatches caches produced batches with ascending offsets, except those of which only the header was
// kept. buffers has the buffer of each batch, or is empty. The cache takes its own references.
func (p *Partition) AddBatches(batches []record.Batch, buffers []*Buffer) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	for i, b := range batches {
		if n := len(p.batches); n > 0 && b.BaseOffset < p.batches[n-1].next {
			p.drop(func(*entry) bool { return true }) // an offset was assigned twice, or a reader was faster
		}
		noOffsets := b.LastOffsetDelta < 0 // a filler
		mayBeHidden := b.BaseOffset < p.view.Compacted.End()
		onlyHeader := len(b.Bytes) == record.HeaderSize
		if noOffsets || mayBeHidden || onlyHeader {
			continue
		}
		produced := Batch{Batch: b}
		if i < len(buffers) {
			produced.Buffer = buffers[i]
		}
		p.insert([]Batch{produced}, false)
	}
}

// Invalidations returns how often earlier polls have become outdated, for AddRebuilt. Call it before the poll.
func (p *Partition) Invalidations() int {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	return p.invalidations
}

// AddRebuilt caches ascending batches anywhere in the log, unless Clear or DropRebuilt was called since
// Invalidations returned the given count. The cache takes its own references.
func (p *Partition) AddRebuilt(v View, invalidations int, batches []Batch) {
	p.lock(v)
	defer p.cache.mu.Unlock()
	if invalidations == p.invalidations {
		p.insert(batches, true)
	}
}

// insert adds ascending batches, except those that overlap another or exceed the whole budget.
func (p *Partition) insert(batches []Batch, rebuilt bool) {
	now, at := time.Now(), 0
	// run collects the entries that belong at the index at. They are inserted together, because each insertion
	// moves all later entries.
	var run []*entry
	for _, b := range batches {
		e := &entry{
			owner: p, class: b.Class, first: b.BaseOffset, next: b.LastOffset() + 1, added: now, rebuilt: rebuilt,
			batch: b.Bytes, buffer: b.Buffer, cost: b.Buffer.Cost(len(b.Bytes)) + entryOverhead,
		}
		if p.seek(e.first) != at {
			p.batches = slices.Insert(p.batches, at, run...)
			run = run[:0]
			at = p.seek(e.first)
		}
		overlaps := at < len(p.batches) && p.batches[at].first < e.next
		if !overlaps && e.cost <= p.cache.budget {
			e.buffer.retain()
			p.cache.link(e)
			run = append(run, e)
		}
	}
	p.batches = slices.Insert(p.batches, at, run...)
	p.cache.evict(now)
}

// seek returns the index of the first batch that ends after the offset.
func (p *Partition) seek(offset int64) int {
	return sort.Search(len(p.batches), func(i int) bool { return p.batches[i].next > offset })
}

// Find returns the offsets, from first up to but excluding next, of the batch that contains an
// offset, or else of the next batch. Both are math.MaxInt64 if there is none.
func (p *Partition) Find(v View, offset int64) (first, next int64) {
	p.lock(v)
	defer p.cache.mu.Unlock()
	if i := p.seek(offset); i < len(p.batches) {
		return p.batches[i].first, p.batches[i].next
	}
	return math.MaxInt64, math.MaxInt64
}

// FindRun looks from offset on for adjacent cached batches that together have at least the given number of
// offsets, or that reach end. It returns the first offset of those batches, or math.MaxInt64 if there are none.
func (p *Partition) FindRun(v View, offset, end, offsets int64) (first int64) {
	p.lock(v)
	defer p.cache.mu.Unlock()
	next := int64(-1)
	for _, e := range p.batches[p.seek(offset):] {
		if e.first != next {
			first = e.first
		}
		next = e.next
		if next-first >= offsets || next >= end {
			return first
		}
	}
	return math.MaxInt64
}

// Has reports whether a batch contains an offset.
func (p *Partition) Has(v View, offset int64) bool {
	first, _ := p.Find(v, offset)
	return first <= offset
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

// DropBefore evicts the batches that have only offsets below the given one.
func (p *Partition) DropBefore(offset int64) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	p.drop(func(e *entry) bool { return e.next <= offset })
}

// DropRebuilt evicts the rebuilt batches, because readers now skip some messages.
func (p *Partition) DropRebuilt() { p.invalidate(func(e *entry) bool { return e.rebuilt }) }

// Clear evicts all batches.
func (p *Partition) Clear() { p.invalidate(func(*entry) bool { return true }) }

// invalidate is drop for a caller that has not locked the cache. It also makes AddRebuilt refuse the results of
// the polls that are in flight.
func (p *Partition) invalidate(outdated func(*entry) bool) {
	p.cache.mu.Lock()
	defer p.cache.mu.Unlock()
	p.invalidations++
	p.drop(outdated)
}

// drop evicts the entries for which evicted returns true. The caller has locked the cache.
func (p *Partition) drop(evicted func(*entry) bool) {
	p.batches = slices.DeleteFunc(p.batches, func(e *entry) bool {
		if !evicted(e) {
			return false
		}
		p.cache.unlink(e)
		e.buffer.Release()
		return true
	})
}

// remove evicts one entry.
func (p *Partition) remove(e *entry) {
	p.cache.unlink(e)
	e.buffer.Release()
	// Close the hole by moving the entries on its shorter side. The evicted entry is usually the first, or
	// follows the few that a lagging consumer has loaded.
	if i := p.seek(e.first); i < len(p.batches)/2 {
		copy(p.batches[1:], p.batches[:i])
		p.batches[0], p.batches = nil, p.batches[1:]
	} else {
		p.batches = slices.Delete(p.batches, i, i+1)
	}
}
