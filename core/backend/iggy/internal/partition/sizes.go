package partition

import (
	"context"
	"sync"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

const (
	// defaultMessageSize is assumed until a message has been seen.
	defaultMessageSize = 1 << 10
	// polledOverhead is the memory of a polled message, apart from its bytes in the response.
	polledOverhead = 128
	// fillBytes limits a response that is larger than the batches that it is to fill.
	fillBytes = 2 << 20
	// maxPrefetchCount limits the messages of a prefetch that serves several reads.
	maxPrefetchCount = 4 * maxPollCount
)

// sizeEstimate is the running mean of a message's size in a response. Polls are limited by
// count and not by bytes, so the count is derived from it.
type sizeEstimate struct {
	mu    sync.Mutex
	bytes float64 // 0 if unknown
	// batched is the bytes that a message last took in a batch, or 0 if unknown.
	batched float64
	seeded  bool // the server's statistics have been requested
}

func (s *sizeEstimate) mean() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes == 0 {
		return defaultMessageSize
	}
	return s.bytes
}

func (s *sizeEstimate) meanSize() int64 { return max(int64(s.mean()), 1) }

// chunkSize returns the number of messages for one response during a scan.
func (s *sizeEstimate) chunkSize() int64 {
	return int64(min(max(scanBytes/s.mean(), 1), scanMessages))
}

// batchedSize returns the bytes that a message is expected to take in a batch, or 0.
func (s *sizeEstimate) batchedSize() float64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.batched
}

// sampleBatched adds batches that were built from polled messages.
func (s *sizeEstimate) sampleBatched(done message.Batched) {
	if done.Records == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.batched = float64(done.Bytes) / float64(done.Records)
}

// sample adds polled messages. Larger ones count at once, so that the next poll is not
// for too many.
func (s *sizeEstimate) sample(messages []message.Message) {
	size := float64(responseSize(messages)) / float64(len(messages))
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes = max(size, s.bytes+(size-s.bytes)/4)
}

// sampleFirst adds the first message of the log, which counts only if nothing else is known.
func (s *sizeEstimate) sampleFirst(m *message.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.bytes == 0 {
		s.bytes = float64(message.Size(m))
	}
}

func (s *sizeEstimate) raise(size float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bytes = max(s.bytes, size)
}

// markSeeded reports whether this is the first call.
func (s *sizeEstimate) markSeeded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := !s.seeded
	s.seeded = true
	return first
}

// countFor returns how many of the available messages fill the given bytes of batches. A
// small or compressed record takes much less there than in a response.
func (p *Partition) countFor(bytes int, available int64) int {
	mean := p.sizes.mean()
	count := pollCount(bytes, mean, available)
	if batched := p.sizes.batchedSize(); batched > 0 {
		count = max(count, min(pollCount(bytes, batched, available), int(p.messagesIn(fillBytes))))
	}
	return count
}

// messagesIn returns how many messages fit a response of the given size. The result stays well
// below the size limit, because a response above it costs the connection.
func (p *Partition) messagesIn(bytes int64) int64 {
	return int64(float64(min(bytes, p.env.cfg.MaxReplyBytes/2)) / p.sizes.mean())
}

// prefetchCount returns how many of the available messages to poll ahead of a reader that
// takes the given bytes at a time. It is 0 if the cache has no room for a useful part.
func (p *Partition) prefetchCount(bytes int, available int64) int {
	needed := int64(p.countFor(bytes, available))
	efficient := min(p.messagesIn(p.env.caps.PollBytes), maxPrefetchCount, available)
	share := p.env.Cache.PolledRoom() / int64(max(1, p.env.cfg.Prefetches)) // others may be in flight
	fits := share / (p.sizes.meanSize() + polledOverhead)
	if 2*fits < needed {
		return 0
	}
	return int(min(max(needed, efficient), fits))
}

// seedSizes asks the server for the mean size before the first poll for many messages,
// because the server would read too many of them too. One response serves all partitions
// of the topic. Without it, the first message has to do.
func (p *Partition) seedSizes(ctx context.Context) {
	t := p.Topic()
	if !p.sizes.markSeeded() || t == nil {
		return
	}
	backend.Waiting(ctx)
	details, err := p.env.Server.Topic(ctx, p.at)
	if err != nil {
		return
	}
	for _, d := range details.Partitions {
		// Zeros mean nothing: the server may not have loaded the partition yet.
		q := find(t.Partitions, int64(d.Id))
		if q == nil || d.MessagesCount == 0 || d.SizeBytes == 0 {
			continue
		}
		if q == p || q.sizes.markSeeded() {
			q.sizes.raise(float64(d.SizeBytes) / float64(d.MessagesCount))
		}
	}
}

// responseSize returns the bytes that messages take in a response.
func responseSize(messages []message.Message) (n int64) {
	for i := range messages {
		n += message.Size(&messages[i])
	}
	return n
}

// responseCost returns the memory that polled messages take.
func responseCost(messages []message.Message) int64 {
	return responseSize(messages) + polledOverhead*int64(len(messages))
}
