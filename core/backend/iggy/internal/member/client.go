package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// probeInterval is how long a call lasts before the member checks that the controller responds.
const probeInterval = 250 * time.Millisecond

var errNoController = fmt.Errorf("%w: there is no controller at the moment", backend.ErrUnavailable)

// client calls the controller, and waits for the cache to show the results.
type client struct {
	self    protocol.Header
	peers   *peer.Node
	timeout time.Duration // of one call
	lease   *lease
	locator *locator
	cache   *cache
}

func (c *client) header(to *controller) protocol.Header {
	h := c.self
	h.Controller = to.id
	return h
}

// send makes one call. It gives up when the controller has a successor or the lease has ended.
func send[Request, Response any](ctx context.Context, c *client, to *controller, method peer.Method[Request, Response], request Request) (Response, error) {
	if err := c.lease.check(); err != nil {
		var none Response
		return none, err
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	defer context.AfterFunc(to.live, cancel)()
	defer context.AfterFunc(c.lease.live, cancel)()
	response, err := method.Call(ctx, c.peers, to.address, request)
	if (errors.Is(err, protocol.ErrNotMember) || errors.Is(err, protocol.ErrAhead)) && c.lease.begun() {
		c.lease.end(err)
	}
	return response, err
}

// WhileControllerResponds returns a context for a call that may take long. It ends early if the
// controller hangs, which a second call tells apart from a controller that is busy.
func (m *Member) WhileControllerResponds(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	c := m.client
	if to := c.locator.current(); to != nil && to.id != c.self.Incarnation {
		m.tasks.Go(func(context.Context) {
			for backoff.Sleep(ctx, probeInterval) == nil {
				probing, done := context.WithTimeout(ctx, controllerWait)
				_, _ = protocol.Sync.Call(probing, c.peers, to.address, c.header(to))
				if probing.Err() != nil {
					cancel()
				}
				done()
			}
		})
	}
	return ctx, cancel
}

// source returns the controller if the cache follows it, and nil otherwise. Only that
// controller's positions mean something to the cache.
func (c *client) source() *controller {
	if to := c.locator.current(); to != nil && to.id == c.cache.published.Load().source {
		return to
	}
	return nil
}

// connected waits briefly for a source.
func (c *client) connected(ctx context.Context) (to *controller, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, controllerWait, errNoController)
	defer cancel()
	err = c.until(ctx, func() bool {
		to = c.source()
		return to != nil
	})
	return to, err
}

// await returns when the cache has reached a position of a source. The snapshot of a successor
// has everything that the source has stored.
func (c *client) await(ctx context.Context, from *controller, position protocol.Position) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return c.until(ctx, func() bool {
		at := c.cache.published.Load()
		return at.source != from.id || at.position >= position
	})
}

// until waits for a condition on the cache. Its error matches backend.ErrUnavailable.
func (c *client) until(ctx context.Context, done func() bool) error {
	for {
		advanced := c.cache.advanced.Next()
		if err := c.lease.check(); err != nil || done() {
			return err
		}
		select {
		case <-advanced:
		case <-c.lease.live.Done():
		case <-ctx.Done():
			return fmt.Errorf("%w: waiting for the controller: %w", backend.ErrUnavailable, context.Cause(ctx))
		}
	}
}

// pause waits before another attempt. It returns an error if there should be none.
func (c *client) pause(ctx context.Context) error {
	select {
	case <-time.After(retryInterval):
	case <-c.lease.live.Done():
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, ctx.Err())
	}
	return c.lease.check()
}

func retriable(err error) bool {
	return (errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown)) && !errors.Is(err, backend.ErrNotLeader)
}

// unknown converts the error of a change that may be in the journal without being in the cache.
func unknown(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %v", backend.ErrOutcomeUnknown, err)
}
