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

// Pacing is the backoff of all repeated requests.
var Pacing = backoff.Policy{First: 5 * time.Millisecond, Max: 200 * time.Millisecond}

const (
	// blindWait replaces the wait for a closed connection if the user cannot list clients.
	blindWait = time.Second
	// silenceWait follows a timeout even if the connection is not listed. A 0.8 server that verifies
	// heartbeats removes a silent client from the list before it reads that client's requests.
	silenceWait = 100 * time.Millisecond
)

// Settler waits until the server can no longer read the requests of a closed connection. A paused
// server reads them when it resumes, however late. It lists a connection until the loop that reads
// its requests has ended. A restarted server lists none of the earlier connections.
type Settler struct {
	// Timeout is how long a responding server may keep listing the connection. It lists one
	// forever if it cannot send the response that moved the connection between its shards.
	Timeout time.Duration
	Log     *zap.Logger
	warned  sync.Once
}

// Await returns once list lacks peer. It waits for an unreachable server until ctx ends.
func (s *Settler) Await(ctx context.Context, list func(context.Context) ([]string, error), peer string, timedOut bool) error {
	var waited time.Duration // for a server that responds
	for attempt := range Pacing.Attempts(ctx) {
		clients, err := list(ctx)
		switch gone := err == nil && !slices.Contains(clients, peer); {
		case gone && timedOut:
			return backoff.Sleep(ctx, silenceWait)
		case driver.Code(err) == ierror.UnauthorizedCode:
			s.warned.Do(func() {
				s.Log.Warn("the Iggy user may not list clients: after a lost request the gateway waits a fixed time instead; give it the global permission read_servers",
					zap.Duration("wait", blindWait))
			})
			return backoff.Sleep(ctx, blindWait)
		case errors.Is(err, backend.ErrUnavailable):
		case gone, err != nil:
			return err
		case waited > s.Timeout:
			s.Log.Warn("the Iggy server still lists a connection that ended long ago; going on without it", zap.String("connection", peer))
			return nil
		default:
			waited += Pacing.Delay(attempt)
		}
	}
	return ctx.Err()
}
