package reader

import (
	"context"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
)

// This file fills the cache. A read that misses the cache "loads" a range of the log in three steps: it polls the
// messages (poll), builds Kafka batches from them (build), and caches those (keep). Other readers of that range wait
// for the load, and then find the batches in the cache. For a consumer that reads sequentially, the next range is
// loaded in the background before it is requested (readAhead).

const (
	// maxPollCount limits the messages of a poll, however small they are. maxAheadCount is the limit for a poll ahead
	// of a consumer, which can serve several reads.
	maxPollCount  = 10_000
	maxAheadCount = 4 * maxPollCount
	// maxPieces limits the number of batches that are built from a poll ahead of a consumer.
	maxPieces = 256
	// FillBytes limits a poll that is enlarged because its messages shrink when they become batches; see CountFor.
	FillBytes = 2 << 20
	// A poll stops before a run of cached batches only if their messages would take minRunBytes in the response. A
	// shorter run is polled again, which is cheaper than a second request for what follows it.
	minRunBytes = 128 << 10
	// A load is cached for the consumers at the end only if tailBursts times the rest of the log would fit their part of
	// the cache. That leaves room for several bursts of native messages.
	tailBursts = 4
	// MinPrefetchBudget is the smallest cache that has room for reading ahead.
	MinPrefetchBudget = 8 << 20
)

// load is a range of offsets, from first up to next, that is being loaded into the cache.
type load struct {
	first, next int64
	// polled is closed when the server has responded, and done when the batches are cached.
	polled, done chan struct{}
}

// loads lists the loads of a partition that are in flight.
type loads struct {
	mu  sync.Mutex
	all []*load
}

func (s *loads) any() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.all) > 0
}

// find returns a load whose range includes offset, or nil.
func (s *loads) find(offset int64) *load {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.findLocked(offset)
}

func (s *loads) findLocked(offset int64) *load {
	if i := slices.IndexFunc(s.all, func(l *load) bool { return l.first <= offset && offset < l.next }); i >= 0 {
		return s.all[i]
	}
	return nil
}

// begin registers a load of the offsets from first up to next, and returns it with own set. The caller has to carry it
// out and end it. The range is shortened so that it stops before another load, and before a long run of cached
// batches.
//
// If first is cached by now, begin returns nil. If shared is true and another load includes first, begin returns that
// load, and own is false.
func (r *read) begin(first, next int64, shared bool) (_ *load, own bool) {
	s := &r.p.loads
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.p.Cache.Has(r.view, first) { // loads may have ended since the caller looked
		return nil, false
	}
	if other := s.findLocked(first); other != nil && shared {
		return other, false
	}
	l := &load{first: first, next: min(next, r.nextRun(first, next)), polled: make(chan struct{}), done: make(chan struct{})}
	for _, other := range s.all {
		if other.first > first {
			l.next = min(l.next, other.first)
		}
	}
	s.all = append(s.all, l)
	return l, true
}

// nextRun returns where a poll from first up to next should stop for a run of cached batches; see minRunBytes.
func (r *read) nextRun(first, next int64) int64 {
	return r.p.Cache.FindRun(r.view, first, next, r.p.offsetsIn(minRunBytes))
}

// end removes a load, and wakes the readers that wait for it.
func (s *loads) end(l *load) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(other *load) bool { return other == l })
	close(l.done)
}

// polled is the response to a load's poll.
type polled struct {
	driver.Polled
	next          int64 // the offset after what it covers; see format.Loader
	invalidations int   // the cache's count before the poll, which shows whether it has been cleared since
}

// poll is the first step of a load. It may pass over the gaps that begin before until.
func (p *Reader) poll(ctx context.Context, l *load, until int64) (response polled, err error) {
	defer close(l.polled)
	response.invalidations = p.Cache.Invalidations()
	response.Polled, response.next, err = p.Format.Fetch(driver.WithCause(ctx, driver.CauseRead), l.first, until, int(l.next-l.first))
	return response, err
}

// build is the second step of a load. It turns the messages into batches that suit a reader at offset from, with room
// bytes left in its response. It releases the messages.
func (r *read) build(ctx context.Context, response polled, from int64, room int) ([]batchcache.Batch, error) {
	defer response.Release()
	return r.p.Format.Build(ctx, response.Messages, format.Want{From: from, Room: room, View: r.view, History: r.history})
}

// keep is the last step of a load, and caches the batches. Each gets a class, by which the cache decides what to
// evict: it is at the tail of the log, behind its consumer, or ahead of it. That one has got the offsets before taken.
func (r *read) keep(response polled, batches []batchcache.Batch, taken int64) {
	p := r.p
	tailed, nearEnd := p.endReachedPlusOne.Load(), p.fitsTail(tailBursts*(r.end-response.next))
	for i := range batches {
		switch b := &batches[i]; {
		// tailed-1 is the log end offset that a consumer has last reached, and 0 means that none has.
		case tailed > 0 && batches[0].BaseOffset >= tailed-1 && nearEnd:
			b.Class = batchcache.Tail // these batches were appended after a consumer had reached the end
		case b.BaseOffset < taken:
			b.Class = batchcache.Behind
		default:
			b.Class = batchcache.Ahead
		}
	}
	if p.Partition.CheckServed() == nil { // otherwise they may be those of a new topic of the same name
		p.Cache.AddRebuilt(r.view, response.invalidations, batches)
	}
	for _, b := range batches {
		b.Buffer.Release()
	}
}

// readAhead starts a load in the background, unless all offsets from first up to wanted are cached or being loaded. It
// does so only if the offset before this read is cached, which suggests a consumer that reads sequentially. A read
// that does not continue an earlier one is seldom followed by another.
func (r *read) readAhead(first, wanted int64) {
	p := r.p
	isInLog := first < r.end && first >= r.view.Compacted.Base().Cut
	if !isInLog || p.all.Budget() < MinPrefetchBudget || !p.Cache.Has(r.view, r.req.Offset-1) {
		return
	}
	first, until := r.firstMissing(first, wanted)
	// If first is the end of a load in flight, it is only an estimate, and finding its batch could take a search.
	if first >= until || !p.Format.Located(first) {
		return
	}
	count := r.aheadCount(until - first)
	if count == 0 || !p.prefetches.TryAcquire(1) {
		return
	}
	l, own := r.begin(first, first+count, true)
	if !own {
		p.prefetches.Release(1)
		return
	}
	unreserve := p.all.Reserve((l.next - first) * p.offsetSize())
	run := func(ctx context.Context) {
		defer p.loads.end(l)
		defer p.prefetches.Release(1)
		defer unreserve()
		// An error is dropped. The read that needs these offsets polls them again, and handles its own.
		if response, err := p.poll(ctx, l, l.next); err == nil {
			batches, _ := r.build(ctx, response, first, r.req.MaxBytes)
			unreserve()
			r.keep(response, batches, 0)
		}
	}
	if !p.Tasks.Go(run) {
		run(p.Tasks.Context()) // this context has ended, so run only cleans up
	}
}

// firstMissing returns the first visible offset from at on that is neither cached nor being loaded, and where a poll
// from there has to end. If there is no such offset before limit, first equals until.
func (r *read) firstMissing(at, limit int64) (first, until int64) {
	if s := r.p.Bounds.Snapshot(); s.Sending {
		limit = min(limit, s.SendBase) // the writer is about to cache the rest
	}
	for {
		at, until = r.p.Format.SkipGaps(r.view.Compacted.NextVisible(at))
		if at >= min(limit, r.end) {
			return at, at
		}
		// Check the loads before the cache. A load fills the cache before it ends, so in this order one of the two
		// checks finds its offsets.
		if l := r.p.loads.find(at); l != nil {
			at = l.next
		} else if cached, next := r.p.Cache.Find(r.view, at); cached <= at {
			at = next
		} else {
			return at, r.pollLimit(at, min(until, cached))
		}
	}
}

// aheadCount returns how many of the available offsets to poll ahead of the consumer. It is 0 if
// the cache has no room for a useful part.
func (r *read) aheadCount(available int64) int64 {
	p := r.p
	needed := int64(p.CountFor(r.req.MaxBytes, available))
	// A larger poll than the next read needs is more efficient. But the batches are sized for this consumer, so one with
	// a small MaxBytes must not fill the cache with thousands of tiny batches.
	efficientBytes := min(p.PollBytes, maxPieces*int64(format.PieceBytes(r.req.MaxBytes)))
	efficient := min(p.offsetsIn(efficientBytes), p.offsetsOf(maxAheadCount), available)
	fits := p.all.AheadRoom() / 2 / p.offsetSize()
	count := max(needed, efficient)
	for count > max(fits, 0) {
		count /= 2 // halving keeps the number of different sizes small, so that polls can reuse buffers
	}
	// Less than about half of the next read is not worth a poll.
	if 2*count < needed-1 {
		return 0
	}
	return count
}

// CountFor returns how many offsets to poll, at most available, to get that many bytes of batches. A small or
// compressible record takes far fewer bytes in a batch than as a message. The count is raised for that, as long as
// Iggy's response stays within FillBytes.
func (p *Reader) CountFor(bytes int, available int64) int {
	count := p.pollCount(bytes, p.Format.OffsetSize(), available)
	if batched := p.Sizes.BatchedSize(); batched > 0 {
		count = max(count, min(p.pollCount(bytes, batched, available), int(p.offsetsIn(FillBytes))))
	}
	return count
}

// pollCount returns how many of the available offsets fill the given bytes.
func (p *Reader) pollCount(bytes int, meanSize float64, available int64) int {
	return int(min(float64(bytes)/meanSize, float64(p.offsetsOf(maxPollCount)), float64(available)))
}

// offsetsIn returns how many offsets fit into a response of that many bytes. It uses at most half of MaxReplyBytes,
// because the driver closes the connection if a response exceeds that limit.
func (p *Reader) offsetsIn(bytes int64) int64 {
	return int64(float64(min(bytes, p.MaxReplyBytes/2)) / p.Format.OffsetSize())
}
