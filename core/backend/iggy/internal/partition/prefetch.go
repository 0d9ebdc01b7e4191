package partition

import (
	"context"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
)

const (
	// trackedReaders is the number of sequential readers that a partition recognizes.
	trackedReaders = 4
	// minPrefetchBudget is the smallest cache that has room for prefetched messages.
	minPrefetchBudget = 8 << 20
)

// prefetcher tracks a partition's sequential readers, and the poll that runs ahead of one.
// Such a reader asks for the next part of the log as soon as it has a response. The next
// poll therefore runs while that response is encoded, written and read.
type prefetcher struct {
	mu     sync.Mutex
	offset int64
	done   chan struct{} // nil if no poll is in flight
	ends   [trackedReaders]int64
	oldest int // index in ends
}

// continues records where a read ends, and reports whether it began where another ended.
func (f *prefetcher) continues(from, end int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.Index(f.ends[:], from); i >= 0 && from > 0 {
		f.ends[i] = end
		return true
	}
	f.ends[f.oldest] = end
	f.oldest = (f.oldest + 1) % trackedReaders
	return false
}

// begin registers a poll. It returns false if one is in flight.
func (f *prefetcher) begin(offset int64) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.done != nil {
		return false
	}
	f.offset, f.done = offset, make(chan struct{})
	return true
}

func (f *prefetcher) end() {
	f.mu.Lock()
	defer f.mu.Unlock()
	close(f.done)
	f.done = nil
}

// await waits for the poll of this offset, if one is in flight.
func (f *prefetcher) await(ctx context.Context, offset int64) {
	f.mu.Lock()
	done, wanted := f.done, f.offset == offset
	f.mu.Unlock()
	if done == nil || !wanted {
		return
	}
	backend.Waiting(ctx)
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// prefetch polls messages into the cache in the background, unless a prefetch is in flight.
func (p *Partition) prefetch(offset int64, count int) {
	env := p.env
	if count < 1 || env.Cache.Budget() < minPrefetchBudget || !env.prefetches.TryAcquire(1) {
		return
	}
	if !p.prefetcher.begin(offset) {
		env.prefetches.Release(1)
		return
	}
	finish := func() {
		p.prefetcher.end()
		env.prefetches.Release(1)
	}
	started := env.Tasks.Go(func(ctx context.Context) {
		defer finish()
		before := p.bounds.beginPoll()
		polled, err := p.log.pollAt(ctx, offset, int64(count))
		// A poll counts messages, so after a gap it can reach offsets that are or will be discarded.
		polled.Messages = between(polled.Messages, 0, offset+int64(count))
		// The read itself deals with any other result.
		if err == nil && len(polled.Messages) > 0 && offsetOf(&polled.Messages[0]) == offset {
			p.sizes.sample(polled.Messages)
			p.keepPolled(before, polled, responseCost(polled.Messages))
		}
	})
	if !started {
		finish()
	}
}
