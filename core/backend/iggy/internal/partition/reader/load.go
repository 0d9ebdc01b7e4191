package reader

import (
	"context"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/format"
)

// A read that misses the cache loads a range of the log: it polls the messages, builds batches
// from them and caches those. Other readers of the range wait for that load and share its result.
// A reader that follows the log also starts loads ahead of itself.

const (
	// maxPollCount limits the messages of a poll, whatever their size, and maxAheadCount those of a
	// poll that serves several reads.
	maxPollCount  = 10_000
	maxAheadCount = 4 * maxPollCount
	// maxPieces limits the rebuilt batches of such a poll.
	maxPieces = 256
	// FillBytes limits a response that is larger than the batches that it is to fill.
	FillBytes = 2 << 20
	// minRunBytes is the size in a response below which cached batches amid missing ones are polled
	// again, because a second request would cost more.
	minRunBytes = 128 << 10
	// tailBursts is how many bursts of native messages the cache keeps for readers at the end, at least.
	tailBursts = 4
	// MinPrefetchBudget is the smallest cache that has room for reading ahead.
	MinPrefetchBudget = 8 << 20
)

// load is a range that is on its way into the cache.
type load struct {
	first, next int64
	// polled is closed when the server has responded, and done when the batches are cached.
	polled, done chan struct{}
}

// loads are those of a partition that are in flight.
type loads struct {
	mu  sync.Mutex
	all []*load
}

// find returns a load that has an offset, or nil.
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

// begin returns a new load of a range, which ends at a later load or a run of cached batches. If shared is true
// and another load has the first offset, it returns that one instead. If that offset is cached, it returns nil.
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

// nextRun returns the first cached offset at which a poll of a range should end.
func (r *read) nextRun(first, next int64) int64 {
	return r.p.Cache.FindRun(r.view, first, next, r.p.offsetsIn(minRunBytes))
}

func (s *loads) end(l *load) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = slices.DeleteFunc(s.all, func(other *load) bool { return other == l })
	close(l.done)
}

// polled is the messages of a load.
type polled struct {
	driver.Polled
	next       int64 // the offset after what it covers; see format.Loader
	generation int   // of the cache
}

// poll is the first step of a load. It may pass over the gaps that begin before until.
func (p *Reader) poll(ctx context.Context, l *load, until int64) (response polled, err error) {
	defer close(l.polled)
	response.generation = p.Cache.Generation()
	response.Polled, response.next, err = p.Format.Fetch(driver.WithCause(ctx, driver.CauseRead), l.first, until, int(l.next-l.first))
	return response, err
}

// build returns the batches of polled messages, for a reader at the offset from that has room for
// the given bytes. It releases the messages.
func (r *read) build(ctx context.Context, response polled, from int64, room int) ([]batchcache.Batch, error) {
	defer response.Release()
	return r.p.Format.Build(ctx, response.Messages, format.Want{From: from, Room: room, View: r.view, History: r.history})
}

// keep is the last step of a load. A reader has got the offsets before taken.
func (r *read) keep(response polled, batches []batchcache.Batch, taken int64) {
	p := r.p
	tailed, nearEnd := p.tailed.Load(), p.fitsTail(tailBursts*(r.end-response.next))
	for i := range batches {
		switch b := &batches[i]; {
		case tailed > 0 && batches[0].BaseOffset >= tailed-1 && nearEnd:
			b.Class = batchcache.Tail // it has arrived since a reader was at the end
		case b.BaseOffset < taken:
			b.Class = batchcache.Behind
		default:
			b.Class = batchcache.Ahead
		}
	}
	if p.Partition.CheckServed() == nil { // otherwise they may be those of a new topic of the same name
		p.Cache.AddRebuilt(r.view, response.generation, batches)
	}
	for _, b := range batches {
		b.Buffer.Release()
	}
}

// readAhead starts a load in the background, unless the cache and the loads in flight have the
// offsets from first up to wanted. A read that continues no other is usually a single one.
func (r *read) readAhead(first, wanted int64) {
	p := r.p
	if first >= r.end || first < r.view.Compacted.Base().Cut || p.all.Budget() < MinPrefetchBudget || !p.Cache.Has(r.view, r.req.Offset-1) {
		return
	}
	first, until := r.firstMissing(first, wanted)
	if first >= until || !p.Format.Located(first) { // the end of a load in flight is only an estimate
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
		// The read that needs the range deals with an error.
		if response, err := p.poll(ctx, l, l.next); err == nil {
			batches, _ := r.build(ctx, response, first, r.req.MaxBytes)
			unreserve()
			r.keep(response, batches, 0)
		}
	}
	if !p.Tasks.Go(run) {
		run(p.Tasks.Context()) // which has ended, so it only cleans up
	}
}

// firstMissing returns the first offset from at on that is neither cached nor being loaded, and
// where a poll from there has to end. At limit it gives up, and the range is empty.
func (r *read) firstMissing(at, limit int64) (first, until int64) {
	if s := r.p.Bounds.Snapshot(); s.Sending {
		limit = min(limit, s.SendBase) // the writer is about to cache the rest
	}
	for {
		if at, until = r.p.Format.SkipGaps(r.view.Compacted.NextVisible(at)); at >= min(limit, r.end) {
			return at, at
		}
		if l := r.p.loads.find(at); l != nil { // first, because a load ends after it has filled the cache
			at = l.next
		} else if cached, next := r.p.Cache.Find(r.view, at); cached <= at {
			at = next
		} else {
			return at, r.pollLimit(at, min(until, cached))
		}
	}
}

// aheadCount returns how many of the available offsets to poll ahead of the reader. It is 0 if
// the cache has no room for a useful part.
func (r *read) aheadCount(available int64) int64 {
	p := r.p
	needed := int64(p.CountFor(r.req.MaxBytes, available))
	// A reader with little room must not leave thousands of tiny batches to the others.
	efficient := min(p.offsetsIn(min(p.PollBytes, maxPieces*int64(format.PieceBytes(r.req.MaxBytes)))), p.offsetsOf(maxAheadCount), available)
	fits := p.all.AheadRoom() / 2 / p.offsetSize()
	count := max(needed, efficient)
	for count > max(fits, 0) {
		count /= 2 // polls of few different sizes can reuse each other's buffers
	}
	if 2*count < needed-1 {
		return 0
	}
	return count
}

// CountFor returns how many of the available offsets fill the given bytes of batches. A
// small or compressed record takes much less there than in a response.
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

// offsetsIn returns how many offsets fit a response of the given size. The result stays well
// below the size limit, because a response above it costs the connection.
func (p *Reader) offsetsIn(bytes int64) int64 {
	return int64(float64(min(bytes, p.MaxReplyBytes/2)) / p.Format.OffsetSize())
}
