package security

import (
	"context"
	"time"
)

// longWait is how long the oldest waiter must have waited before [Queue.Give] may serve the newest
// one instead. It is a little less than 10 s, the timeout of an authentication step and the
// shortest timeout among clients. With shorter waits, every waiter is served before it times out.
const longWait = 8 * time.Second

// Queue is a counting semaphore whose waiters are served by [Rank], and normally in order of
// arrival within a rank. It limits concurrent TLS handshake steps or authentication checks,
// typically those of one IP address or account. It is safe for concurrent use.
type Queue struct{ line *Line[Rank] }

// Rank is the priority of a waiter in a [Queue]. Lower values are served first. The constants are
// named for the progress of a TLS handshake, which acquires a slot for each of its steps. Package
// sasl uses Begun and Before simply as high and normal priority.
type Rank uint8

const (
	Begun  Rank = iota // the handshake has begun: it has held a slot already
	Before             // the handshake has not begun: it waits for its first slot
	Often              // the handshake has taken far more slots than a normal one needs
)

// NewQueue returns a Queue with the given number of slots.
func NewQueue(places int) *Queue { return &Queue{NewLine[Rank](places)} }

// Take acquires a slot, waiting if none is free. It returns ctx.Err() if ctx is done first. If it
// returns nil, the caller must call Give.
func (q *Queue) Take(ctx context.Context, rank Rank) error { return q.line.Take(ctx, rank) }

// Give releases a slot and hands it to the oldest waiter of the lowest rank, if there is one.
//
// Set suspect if the queue may be flooded, as that of a throttled address may be (see [ThrottledAddresses]).
// The slot then goes to the newest waiter of that rank instead, if the oldest has waited for more
// than 8 seconds and the rank is not Often. In a flooded queue, strict order of arrival would give
// every slot to a client that is about to time out, so legitimate clients would never get through.
func (q *Queue) Give(suspect bool) {
	q.line.Give(func(waiting []Waiting[Rank]) int {
		oldest, newest := 0, 0 // indexes in waiting; only the lowest rank is considered
		for i, w := range waiting {
			switch first := waiting[oldest].Who; {
			case w.Who < first:
				oldest, newest = i, i
			case w.Who == first:
				newest = i
			}
		}
		if w := waiting[oldest]; suspect && w.Who != Often && time.Since(w.Since) > longWait {
			return newest
		}
		return oldest
	})
}
