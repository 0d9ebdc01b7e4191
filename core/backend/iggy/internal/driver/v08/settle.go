package v08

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
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// firstRetry and maxRetry bound the pause between two listings of the server's clients.
	firstRetry = 5 * time.Millisecond
	maxRetry   = 200 * time.Millisecond
	// blindWait replaces the wait for a closed connection if the user cannot list clients.
	blindWait = time.Second
	// silenceWait follows a timeout even if the connection is not listed. A server that verifies
	// heartbeats removes a silent client from the list before it reads that client's requests.
	silenceWait = 100 * time.Millisecond
)

// Settle is driver.Unanswered.Settle for the cause of such an error.
func (d *Driver) Settle(ctx context.Context, cause error) error {
	var peer string
	if lost, ok := errors.AsType[*pool.LostError](cause); ok {
		peer = lost.Peer
	} else if WriteFailure(cause) != driver.NoWriteFailure {
		return nil // the server has finished with the request
	}
	return d.settler.await(ctx, peer, errors.Is(cause, transport.ErrTimeout))
}

// settler waits until the requests of a closed connection can no longer execute. The server lists
// a connection until the loop that reads its requests has ended, so an unlisted one has nothing
// left to execute. A restarted server lists none of the earlier connections.
type settler struct {
	clients func(context.Context) ([]string, error)
	// timeout is how long a responding server may keep listing the connection. It lists one
	// forever if it cannot send the response that moved the connection between its shards.
	timeout time.Duration
	log     *zap.Logger
	warned  sync.Once
}

// await waits for an unreachable server until ctx ends.
func (s *settler) await(ctx context.Context, peer string, timedOut bool) error {
	var since time.Time // of the first response
	for range (backoff.Policy{First: firstRetry, Max: maxRetry}).Attempts(ctx) {
		clients, err := s.clients(ctx)
		switch gone := err == nil && !slices.Contains(clients, peer); {
		case gone && timedOut:
			return backoff.Sleep(ctx, silenceWait)
		case gone:
			return nil
		case driver.Code(err) == ierror.UnauthorizedCode:
			s.warned.Do(func() {
				s.log.Warn("the Iggy user may not list clients: after a lost request the gateway waits a fixed time instead; give it the global permission read_servers",
					zap.Duration("wait", blindWait))
			})
			return backoff.Sleep(ctx, blindWait)
		case err != nil && !errors.Is(err, backend.ErrUnavailable):
			return err
		case err == nil && since.IsZero():
			since = time.Now()
		case err == nil && time.Since(since) > s.timeout:
			s.log.Warn("the Iggy server still lists a connection that ended long ago; going on without it", zap.String("connection", peer))
			return nil
		}
	}
	return ctx.Err()
}
