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
	// A check is small if it costs at most smallCost bytes, which is enough for any value of 4 KiB. Small checks
	// start without waiting, as long as together they hold at most smallBytes.
	smallCost  = 1280 << 10
	smallBytes = 32 << 20
	// All other checks share totalBytes. Of that, one topic may hold topicBytes, and all slow connections together
	// may hold slowBytes.
	totalBytes = 192 << 20
	topicBytes = totalBytes / 2
	slowBytes  = totalBytes / 4

	// A check is slow if it takes longer than slowCheck, which the check of an ordinary value of any size does not.
	slowCheck = 200 * time.Millisecond
	// slowPeriod is how long a connection counts as slow after such a check.
	slowPeriod   = 30 * time.Second
	maxSlowPeers = 1000
)

// Memory bounds the memory of the checks that run at once. A "check" is the validation of one record value, and its
// "cost" is the bytes that it needs.
//
// A check first waits within the limit for slow connections, if that applies, then within its topic's limit, and only
// then for the total. So the checks that queue up for one topic, or from slow connections, do not stand in front of
// other checks.
type Memory struct {
	small       atomic.Int64 // bytes that small checks hold
	total, slow *semaphore.Weighted
	// minCost is the least that is charged for a check that is not small. It limits a topic to two such checks for
	// each CPU, because more would only delay other requests.
	minCost   int64
	slowUntil *lru.Cache[*handler.Peer, time.Time]
	// topics divides the memory among the topics. The semaphore total is needed too, because a workmem.Pool can grant
	// more than its size.
	topics *workmem.Pool[string]
}

// NewMemory returns memory that is all free.
func NewMemory() *Memory {
	slowUntil, _ := lru.New[*handler.Peer, time.Time](maxSlowPeers) // the size is valid
	return &Memory{
		total: semaphore.NewWeighted(totalBytes), slow: semaphore.NewWeighted(slowBytes),
		minCost:   int64(topicBytes / (2 * runtime.GOMAXPROCS(0))),
		slowUntil: slowUntil, topics: workmem.New[string](workmem.Options{Size: totalBytes, FreeRatio: 1}),
	}
}

// Check reserves cost bytes and runs check. It returns the error of check, or that of ctx if the wait ends early. If
// cost exceeds a limit, the check reserves all that the limit allows. check must wait neither for I/O nor for the
// memory budget of requests.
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

// checkInTurn waits for memory within each limit, and runs check. If the check is slow, its connection counts as
// slow.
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
