package server

import (
	"time"

	"github.com/iggykafka/gateway/core/guard"
)

const (
	// minTransferRate is the slowest rate, in bytes per second, at which a request or
	// response of any size completes.
	minTransferRate = 8 << 10
	// checksPerTimeout is how often a blocked write is retried within its timeout.
	checksPerTimeout = 4
)

// progress extends the deadline of one request or response while its bytes keep moving.
// The zero value never extends a deadline.
type progress struct {
	timeout time.Duration
	left    int64 // bytes that can still earn time
	lease   *guard.Lease
}

// newProgress tracks the transfer of size bytes, whose memory is charged to lease.
func newProgress(timeout time.Duration, size int, lease *guard.Lease) progress {
	// Bytes are counted below the transport. Twice the size allows for its overhead, but
	// does not let padding keep a transfer open forever.
	return progress{timeout: timeout, left: 2 * int64(size), lease: lease}
}

// extend returns the deadline after n more bytes have moved. They earn the time that they
// take at minTransferRate, up to one timeout from now, so a burst does not pay for a long
// stall. They earn nothing while other requests wait for the transfer's memory.
func (p *progress) extend(deadline time.Time, n int) time.Time {
	earning := min(int64(n), p.left)
	if earning <= 0 || p.lease.Contended() {
		return deadline
	}
	p.left -= earning
	earned := time.Duration(earning) * time.Second / minTransferRate
	return deadline.Add(max(0, min(earned, p.timeout-time.Until(deadline))))
}

// nextCheck returns when to interrupt a blocked write and retry it. The kernel wakes a
// writer only after a large part of the send buffer has drained, which can take a slow
// client longer than the timeout. A retry writes whatever fits, and so reveals progress.
func (p *progress) nextCheck(deadline time.Time) time.Time {
	if p.left > 0 {
		if check := time.Now().Add(p.timeout / checksPerTimeout); check.Before(deadline) {
			return check
		}
	}
	return deadline
}
