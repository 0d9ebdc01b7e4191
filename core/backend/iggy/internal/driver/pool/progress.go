package pool

import (
	"io"
	"net"
	"time"
)

// A large request or response may take any time, as long as it keeps moving. The request timeout
// starts again after each step.
//
// That alone does not cover a request. Socket buffers and proxies accept megabytes at once, and pass
// them on unseen. Its bytes therefore also get the time that a slow link needs for them. A frozen
// server's buffers accept bytes too, so that time counts only while the server responds on other
// connections.
const (
	progressStep = 128 << 10
	// stepTime is what a step takes on a link of 256 KiB/s.
	stepTime = 500 * time.Millisecond
)

// progress is how far an exchange has come.
type progress struct {
	// at is the time of the last step.
	at time.Time
	// unseen is how long the request may need to reach the server, counted from its start. It is 0
	// once the response arrives.
	unseen time.Duration
}

// advance records a step.
func (c *Conn) advance(unseen time.Duration) { c.progress.Store(&progress{time.Now(), unseen}) }

// writeInSteps is parts.WriteTo, and records its progress. It changes parts.
func (c *Conn) writeInSteps(w io.Writer, parts net.Buffers) (written int64, _ error) {
	for len(parts) > 0 {
		whole, room := 0, progressStep
		for ; whole < len(parts) && len(parts[whole]) <= room; whole++ {
			room -= len(parts[whole])
		}
		step := parts[:whole:whole]
		if parts = parts[whole:]; len(parts) > 0 && room > 0 {
			step, parts[0] = append(step, parts[0][:room]), parts[0][room:]
		}
		n, err := step.WriteTo(w)
		written += n
		if err != nil {
			return written, err
		}
		if n == progressStep {
			c.advance(time.Duration(written/progressStep) * stepTime)
		}
	}
	return written, nil
}

// lastProgress returns from when the timeout of an exchange counts. While its request may still be
// crossing, it also sends a ping, so that a live server has something to respond to.
func (p *Pool) lastProgress(c *Conn, start time.Duration) time.Duration {
	last := c.progress.Load()
	if last == nil {
		return start
	}
	if last.unseen > 0 {
		select {
		case p.queues[Admin] <- &call{Request: Request{Frame: p.protocol.Ping(), Name: NamePing}, done: make(chan error, 1)}:
		default: // the requests in flight there serve as well
		}
	}
	return max(start, last.at.Sub(p.timeouts.epoch), min(start+last.unseen, time.Duration(p.state.lastResponse.Load())))
}
