package server

import (
	"time"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
)

const (
	// minTransferRate is the slowest rate, in bytes per second, at which a request or
	// response of any size completes.
	minTransferRate = 8 << 10
	// checksPerTimeout is how often a blocked write is retried within its timeout.
	checksPerTimeout = 4
	// yieldAfter is how long a client has to read a response that exceeds the allowance of
	// [guard.Lease.Sending] before other requests may claim its memory.
	yieldAfter = time.Second
)

// progress extends the deadline of one request or response while its bytes keep moving.
// The zero value never extends a deadline.
type progress struct {
	timeout time.Duration
	left    int64 // bytes that can still earn time
	lease   *guard.Lease
	yieldAt time.Time // after this time, the transfer ends if others wait for its memory; zero: never
}

// newProgress tracks the transfer of size bytes, whose memory is charged to lease.
func newProgress(timeout time.Duration, size int, lease *guard.Lease) progress {
	// Bytes are counted below the transport. Twice the size allows for its overhead, but
	// does not let padding keep a transfer open forever.
	return progress{timeout: timeout, left: 2 * int64(size), lease: lease}
}

// newResponseProgress is newProgress for a response. It first frees the memory of lease that the encoded response
// does not need.
func newResponseProgress(timeout time.Duration, answer *dispatch.Response, lease *guard.Lease) progress {
	p := newProgress(timeout, answer.Size(), lease)
	if !lease.Sending(answer.Memory()) {
		p.yieldAt = time.Now().Add(yieldAfter)
	}
	return p
}

// yields reports whether the transfer may be ended early to free its memory for other requests.
func (p *progress) yields() bool { return !p.yieldAt.IsZero() }

// extend returns the deadline after n more bytes have moved. They earn the time that they
// take at minTransferRate, up to one timeout from now, so a burst does not pay for a long
// stall. They earn nothing while other requests wait for the transfer's memory.
func (p *progress) extend(deadline time.Time, n int) time.Time {
	if p.yields() && p.lease.Contended() && time.Until(p.yieldAt) <= 0 {
		return p.yieldAt
	}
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
		interval := p.timeout / checksPerTimeout
		if p.yields() {
			interval = min(interval, yieldAfter/checksPerTimeout)
		}
		if check := time.Now().Add(interval); check.Before(deadline) {
			return check
		}
	}
	return deadline
}
