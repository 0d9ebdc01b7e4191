package reader

import (
	"context"
	"slices"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

const (
	// trackedReaders is the number of sequential readers that a partition recognizes.
	trackedReaders = 4
	// MinPrefetchBudget is the smallest cache that has room for prefetched messages.
	MinPrefetchBudget = 8 << 20
	// polledOverhead is the memory of a polled message, apart from its bytes in the response.
	polledOverhead = 128
	// FillBytes limits a response that is larger than the batches that it is to fill.
	FillBytes = 2 << 20
	// maxPrefetchCount limits the messages of a prefetch that serves several reads.
	maxPrefetchCount = 4 * maxPollCount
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

// Prefetch polls messages into the cache in the background, unless a prefetch is in flight.
func (p *Reader) Prefetch(offset int64, count int) {
	if count < 1 || p.all.Budget() < MinPrefetchBudget || !p.prefetches.TryAcquire(1) {
		return
	}
	if !p.prefetcher.begin(offset) {
		p.prefetches.Release(1)
		return
	}
	finish := func() {
		p.prefetcher.end()
		p.prefetches.Release(1)
	}
	started := p.Tasks.Go(func(ctx context.Context) {
		defer finish()
		before := p.Bounds.BeginPoll()
		polled, err := p.Stored.PollAt(ctx, offset, int64(count))
		// A poll counts messages, so after a gap it can reach offsets that are or will be discarded.
		polled.Messages = stored.Between(polled.Messages, 0, offset+int64(count))
		// The read itself deals with any other result.
		if err == nil && len(polled.Messages) > 0 && stored.Offset(&polled.Messages[0]) == offset {
			p.Sizes.Sample(polled.Messages)
			p.keepPolled(before, polled, responseCost(polled.Messages))
		}
	})
	if !started {
		finish()
	}
}

// CountFor returns how many of the available messages fill the given bytes of batches. A
// small or compressed record takes much less there than in a response.
func (p *Reader) CountFor(bytes int, available int64) int {
	mean := p.Sizes.Mean()
	count := pollCount(bytes, mean, available)
	if batched := p.Sizes.BatchedSize(); batched > 0 {
		count = max(count, min(pollCount(bytes, batched, available), int(p.messagesIn(FillBytes))))
	}
	return count
}

// messagesIn returns how many messages fit a response of the given size. The result stays well
// below the size limit, because a response above it costs the connection.
func (p *Reader) messagesIn(bytes int64) int64 {
	return int64(float64(min(bytes, p.MaxReplyBytes/2)) / p.Sizes.Mean())
}

// PrefetchCount returns how many of the available messages to poll ahead of a reader that
// takes the given bytes at a time. It is 0 if the cache has no room for a useful part.
func (p *Reader) PrefetchCount(bytes int, available int64) int {
	needed := int64(p.CountFor(bytes, available))
	efficient := min(p.messagesIn(p.PollBytes), maxPrefetchCount, available)
	share := p.all.PolledRoom() / int64(max(1, p.Prefetches)) // others may be in flight
	fits := share / (p.Sizes.MeanSize() + polledOverhead)
	if 2*fits < needed {
		return 0
	}
	return int(min(max(needed, efficient), fits))
}

// responseCost returns the memory that polled messages take.
func responseCost(messages []message.Message) int64 {
	return bounds.ResponseSize(messages) + polledOverhead*int64(len(messages))
}
