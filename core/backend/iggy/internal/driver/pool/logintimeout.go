package pool

import (
	"context"
	"sync/atomic"
	"time"
)

// maxLoginTimeout is the limit up to which a loginTimeout grows.
const maxLoginTimeout = 30 * time.Second

// loginTimeout adapts the timeout of logins to an overloaded server. The server hashes the
// password of an abandoned login all the same, so retries with a fixed timeout can keep it busy
// without ever succeeding. The zero value is ready to use.
type loginTimeout struct {
	// fixed turns the adaptation off, for logins with a token.
	fixed bool
	last  atomic.Int64
}

// begin returns the context of a login. Its timeout is twice the duration of the previous login,
// but at least the configured one. The caller calls end when the login has returned.
func (t *loginTimeout) begin(ctx context.Context, configured time.Duration) (_ context.Context, end func()) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, max(configured, min(2*time.Duration(t.last.Load()), maxLoginTimeout)))
	return ctx, func() {
		if !t.fixed {
			t.last.Store(int64(time.Since(began)))
		}
		cancel()
	}
}
