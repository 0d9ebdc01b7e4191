package validation

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

const (
	// A check that costs up to smallCost, as that of any value of 4 KiB does, starts at once while such
	// checks hold less than smallBytes.
	smallCost  = 1280 << 10
	smallBytes = 32 << 20
	// totalBytes is for all other checks. The shares of one topic and of all slow connections are parts of it.
	totalBytes = 192 << 20
	topicBytes = totalBytes / 2
	slowBytes  = totalBytes / 4

	// slowCheck is more than an ordinary value of any size takes.
	slowCheck = 200 * time.Millisecond
	// slowPeriod is how long a connection counts as slow after such a check.
	slowPeriod   = 30 * time.Second
	maxSlowPeers = 1000
)

// Memory bounds the bytes that the checks of values take at once. A check first waits for its share, and
// only then for the total, so the queue of one topic or of slow connections never stands before the others.
type Memory struct {
	small       atomic.Int64
	total, slow *semaphore.Weighted
	// minCost keeps a topic to two large checks for each CPU. More would only delay other requests.
	minCost   int64
	slowUntil *lru.Cache[*handler.Peer, time.Time]
	// topics shares the total among the topics. It cannot replace total, because a pool can be overdrawn.
	topics *workmem.Pool[string]
}

// NewMemory returns memory that is all free.
func NewMemory() *Memory {
	slowUntil, _ := lru.New[*handler.Peer, time.Time](maxSlowPeers) // the size is valid
	return &Memory{
		total: semaphore.NewWeighted(totalBytes), slow: semaphore.NewWeighted(slowBytes),
		minCost:   int64(topicBytes / (2 * runtime.GOMAXPROCS(0))),
		slowUntil: slowUntil, topics: workmem.New[string](workmem.Options{Size: totalBytes, Spare: 1}),
	}
}

// Check runs a check that takes cost bytes, and returns its error or that of ctx. A check that costs more
// than a share takes all of that share. It must wait neither for I/O nor for the memory of requests.
func (m *Memory) Check(ctx context.Context, peer *handler.Peer, topic string, cost int, check func() error) error {
	bytes := int64(cost)
	switch {
	case bytes == 0:
		return check()
	case bytes > smallCost:
		bytes = max(bytes, m.minCost)
	case m.takeSmall(bytes):
		defer m.small.Add(-bytes)
		return check()
	}
	return m.checkInTurn(ctx, peer, topic, bytes, check)
}

func (m *Memory) takeSmall(bytes int64) bool {
	if m.small.Add(bytes) > smallBytes {
		m.small.Add(-bytes)
		return false
	}
	return true
}

func (m *Memory) checkInTurn(ctx context.Context, peer *handler.Peer, topic string, bytes int64, check func() error) error {
	if until, _ := m.slowUntil.Peek(peer); time.Now().Before(until) {
		if err := m.slow.Acquire(ctx, min(bytes, slowBytes)); err != nil {
			return err
		}
		defer m.slow.Release(min(bytes, slowBytes))
	}
	share, err := m.topics.Take(ctx, topic, min(bytes, topicBytes))
	if err != nil {
		return err
	}
	defer share.Release()
	if err := m.total.Acquire(ctx, min(bytes, totalBytes)); err != nil {
		return err
	}
	defer m.total.Release(min(bytes, totalBytes))

	began := time.Now()
	err = check()
	if time.Since(began) > slowCheck {
		m.slowUntil.Add(peer, time.Now().Add(slowPeriod))
	}
	return err
}
