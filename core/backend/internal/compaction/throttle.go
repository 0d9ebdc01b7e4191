package compaction

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// minPause is the shortest pause. The caller may be ahead of the rate by this much.
const minPause = 10 * time.Millisecond

// Throttle limits the I/O rate of one pass. It is not safe for concurrent use.
type Throttle struct {
	rate  int64
	began time.Time
	spent int64
}

// NewThrottle returns a throttle for a rate in bytes per second; 0 is unlimited.
func NewThrottle(rate int64) *Throttle { return &Throttle{rate: rate, began: time.Now()} }

// Spend waits until n more bytes are within the rate, or until ctx ends.
func (t *Throttle) Spend(ctx context.Context, n int64) error {
	if err := ctx.Err(); err != nil || t.rate == 0 {
		return err
	}
	t.spent += n
	due := time.Duration(float64(t.spent) / float64(t.rate) * float64(time.Second))
	pause := due - time.Since(t.began)
	if pause < minPause {
		return nil
	}
	return backoff.Sleep(ctx, pause)
}
