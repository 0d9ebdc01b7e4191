package requests

import (
	"context"
	"time"
)

// IdleTimer is a [Socket] that is closed when it has been idle for too long.
type IdleTimer interface {
	// ExpectSilence keeps the idle timeout from starting before d has passed.
	ExpectSilence(d time.Duration)
}

// ExpectSilence tells a request's connection that its client may be too busy to send anything for d.
func ExpectSilence(ctx context.Context, d time.Duration) {
	if timer, ok := ctx.Value(socketKey{}).(IdleTimer); ok {
		timer.ExpectSilence(d)
	}
}
