package slowlink

import (
	"context"
	"net"
	"sync"
	"time"
)

// slowDownload is how long a response must have been arriving to count as a download. Quicker responses show no
// progress, because a client that is stuck gets those too, such as metadata and empty fetches.
const slowDownload = 125 * time.Millisecond

// DownloadTracker tells the "consume" command whether its client is busy with a large response on a slow link. The
// client returns no record until the whole response has arrived, which would otherwise look like a gap or an outage.
type DownloadTracker struct {
	mu         sync.Mutex
	progressAt time.Time // when a download last received bytes
}

// Watch wraps a connection so that its downloads are tracked.
func (d *DownloadTracker) Watch(conn net.Conn) net.Conn {
	c := &downloadingConn{Conn: conn, tracker: d}
	c.responses.Handle = func([]byte) { c.responseBeganAt = time.Time{} }
	return c
}

func (d *DownloadTracker) noteProgress() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.progressAt = time.Now()
}

// IdleTime returns how long ago a download last received bytes.
func (d *DownloadTracker) IdleTime() time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	return time.Since(d.progressAt)
}

// WithTimeout returns a context that ends once a whole timeout has passed without progress of a download. Its cause is
// then context.DeadlineExceeded.
func (d *DownloadTracker) WithTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for left := timeout; left > 0; left = timeout - d.IdleTime() {
			select {
			case <-time.After(left):
			case <-ctx.Done():
				return
			}
		}
		cancel(context.DeadlineExceeded)
	}()
	return ctx, func() { cancel(nil) }
}

type downloadingConn struct {
	net.Conn
	tracker         *DownloadTracker
	responses       FrameSplitter
	responseBeganAt time.Time // zero between responses
}

func (c *downloadingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n == 0 {
		return 0, err
	}
	if c.responseBeganAt.IsZero() {
		c.responseBeganAt = time.Now()
	} else if time.Since(c.responseBeganAt) >= slowDownload {
		c.tracker.noteProgress()
	}
	c.responses.Feed(p[:n])
	return n, err
}
