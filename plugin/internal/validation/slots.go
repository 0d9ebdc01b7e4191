package validation

import (
	"context"
	"runtime"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"

	"github.com/iggykafka/gateway/core/handler"
)

const (
	// largeValue is the size in bytes above which a validation needs a slot.
	largeValue = 4 << 10
	// slowCheck is more than an ordinary value of any size takes.
	slowCheck = 200 * time.Millisecond
	// slowPeriod is how long a connection uses the slot for slow checks after one.
	slowPeriod   = 30 * time.Second
	maxSlowPeers = 1000
)

// Slots limits how many large values are checked at once, which bounds their memory. There is a
// slot for each CPU, so throughput does not suffer. Connections whose checks are slow share one
// further slot instead, so that the others do not queue behind them.
type Slots struct {
	ordinary, slow chan struct{}
	slowUntil      *lru.Cache[*handler.Peer, time.Time]
}

// NewSlots returns free slots.
func NewSlots() *Slots {
	slowUntil, _ := lru.New[*handler.Peer, time.Time](maxSlowPeers) // the size is valid
	return &Slots{make(chan struct{}, runtime.GOMAXPROCS(0)), make(chan struct{}, 1), slowUntil}
}

// Check runs check for a value of the given size, and turns its error into a rejection.
func (s *Slots) Check(ctx context.Context, call handler.Call, size int, check func() error) error {
	if size > largeValue {
		slots := s.ordinary
		if until, _ := s.slowUntil.Peek(call.Peer); time.Now().Before(until) {
			slots = s.slow
		}
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		defer func(began time.Time) {
			if time.Since(began) > slowCheck {
				s.slowUntil.Add(call.Peer, time.Now().Add(slowPeriod))
			}
			<-slots
		}(time.Now())
	}
	if err := check(); err != nil {
		return Reject(err)
	}
	return nil
}
