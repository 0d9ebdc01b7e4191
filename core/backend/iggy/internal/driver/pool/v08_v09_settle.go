package pool

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// blindWait is the fixed time that Await waits if the Iggy user may not list clients.
	blindWait = time.Second
	// silenceWait is an extra wait after a timeout, once the connection is no longer listed. If server 0.8 verifies
	// heartbeats, it removes a silent client from the list before it reads that client's remaining requests.
	silenceWait = 100 * time.Millisecond
)

// Settler waits until the server can no longer read the requests of a connection that the gateway has closed.
//
// Closing the connection does not cancel a write. A paused server reads the request when it resumes, however late
// that is. But the server lists a connection among its clients until the loop that reads its requests has ended, and
// a restarted server lists none of the earlier connections. So Settler waits until the connection is off that list.
type Settler struct {
	// Timeout limits the wait while the server responds. The server can list a closed connection forever: if it has
	// missed the connection's reset, or cannot send the response that moved the connection between its shards.
	Timeout time.Duration
	Log     *zap.Logger
	warned  sync.Once
}

// ClosedConn is a connection that the gateway has closed with a write in flight.
type ClosedConn struct {
	// Peer is the address by which the server lists it.
	Peer string
	// TimedOut is true if it was closed because the server was silent.
	TimedOut bool
	// List returns the connections whose requests the server may still execute.
	List func(context.Context) ([]string, error)
	// Evict tries to get the connection off that list. It is nil if the server offers no way.
	Evict func(context.Context)
}

// evict calls Evict with a time limit, and returns how long that took.
func (c ClosedConn) evict(ctx context.Context, limit time.Duration) time.Duration {
	if c.Evict == nil {
		return 0
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	c.Evict(ctx)
	return time.Since(began)
}

// Await returns once the server no longer lists a connection, or with a warning after Timeout. It waits
// for an unreachable server until ctx ends.
func (s *Settler) Await(ctx context.Context, c ClosedConn) error {
	var waited time.Duration   // counts only the time in which the server responded
	var evicting time.Duration // the last eviction, which counts only if the server responds afterwards
	for attempt := range Pacing.Attempts(ctx) {
		clients, err := c.List(ctx)
		switch gone := err == nil && !slices.Contains(clients, c.Peer); {
		case gone && c.TimedOut:
			return backoff.Sleep(ctx, silenceWait)
		case driver.Code(err) == ierror.UnauthorizedCode:
			return s.awaitBlindly(ctx, c)
		case errors.Is(err, backend.ErrUnavailable):
			evicting = 0
		case gone, err != nil:
			return err
		case waited+evicting > s.Timeout:
			s.GiveUp(c.Peer, nil)
			return nil
		default:
			waited += evicting
			evicting = c.evict(ctx, s.Timeout-waited)
			waited += Pacing.Delay(attempt)
		}
	}
	return ctx.Err()
}

// awaitBlindly is Await for a user who may not list clients.
func (s *Settler) awaitBlindly(ctx context.Context, c ClosedConn) error {
	s.warned.Do(func() {
		s.Log.Warn("the Iggy user may not list clients, so the gateway waits only a fixed time for an unanswered request; give it the global permission read_servers. "+lateRisk,
			zap.Duration("wait", blindWait))
	})
	took := c.evict(ctx, s.Timeout)
	return backoff.Sleep(ctx, max(blindWait-took, 0))
}

// GiveUp logs that the gateway no longer waits for a connection. cause may be nil.
func (s *Settler) GiveUp(peer string, cause error) {
	s.Log.Warn("the Iggy server may still accept an unanswered request of a closed connection, but the gateway waits no longer. "+lateRisk,
		zap.String("connection", peer), zap.Error(cause))
}

const lateRisk = "If a proxy delivers that request late, it can duplicate records, end the wrong transaction or repeat a change to a topic. " +
	"Behind a proxy, set iggy.standby on a lone gateway, which protects records, but not changes to topics"
