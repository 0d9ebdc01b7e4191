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

// probeInterval is the pause before each check that the controller still responds, during a long call.
const probeInterval = 250 * time.Millisecond

var errNoController = fmt.Errorf("%w: there is no controller at the moment", backend.ErrUnavailable)

// client makes a member's calls to the controller. It also waits until the cache shows their results.
type client struct {
	self    protocol.Header
	peers   *peer.Node
	timeout time.Duration // of one call
	lease   *lease
	locator *locator
	cache   *cache
}

// header returns the header of a call to a controller. It has no sequence number; writer.next adds one.
func (c *client) header(to *controller) protocol.Header {
	h := c.self
	h.Controller = to.id
	return h
}

// send makes one call. It gives up if the controller is replaced or the lease ends. It ends the lease if the controller
// replies that this gateway is no member, or has seen changes that the journal has lost.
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

// WhileControllerResponds returns a context for a call to the controller that may take long. The context ends early if
// the controller hangs. To tell that from a controller that is busy with the call, it keeps sending cheap Sync calls,
// and cancels the context when one gets no response within controllerWait.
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

// source returns the current controller if the cache was loaded from it, and nil otherwise. The position in a response
// can be compared with the cache's only if both come from the same controller.
func (c *client) source() *controller {
	if to := c.locator.current(); to != nil && to.id == c.cache.published.Load().source {
		return to
	}
	return nil
}

// connected returns the result of source, and waits up to controllerWait for it to be other than nil.
func (c *client) connected(ctx context.Context) (to *controller, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, controllerWait, errNoController)
	defer cancel()
	err = c.until(ctx, func() bool {
		to = c.source()
		return to != nil
	})
	return to, err
}

// await waits until the cache has reached a position of the controller from. It also returns once the cache has been
// loaded from a later controller, whose snapshot has everything that the earlier one stored.
func (c *client) await(ctx context.Context, from *controller, position protocol.Position) error {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	return c.until(ctx, func() bool {
		at := c.cache.published.Load()
		return at.source != from.id || at.position >= position
	})
}

// until waits until done returns true, and calls it after each change of the cache. It fails if ctx or the lease ends,
// with an error that matches backend.ErrUnavailable.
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

// pause waits before a call is tried again. It returns an error if ctx or the lease has ended.
func (c *client) pause(ctx context.Context) error {
	select {
	case <-time.After(retryInterval):
	case <-c.lease.live.Done():
	case <-ctx.Done():
		return fmt.Errorf("%w: %w", backend.ErrUnavailable, ctx.Err())
	}
	return c.lease.check()
}

// retriable reports whether a call to the controller may succeed if it is repeated. One that was refused
// because this member does not lead a partition will not.
func retriable(err error) bool {
	return (errors.Is(err, backend.ErrUnavailable) || errors.Is(err, backend.ErrOutcomeUnknown)) && !errors.Is(err, backend.ErrNotLeader)
}

// unknown turns an error into backend.ErrOutcomeUnknown. It is for a change that may be in the journal, although the
// cache does not show it.
func unknown(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %v", backend.ErrOutcomeUnknown, err)
}
