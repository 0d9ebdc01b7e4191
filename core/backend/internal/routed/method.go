package routed

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/peer"
)

// A refused call is retried for about as long as a partition takes to move.
const (
	retryTime    = time.Second
	firstBackoff = 5 * time.Millisecond
	maxBackoff   = 100 * time.Millisecond
)

// effect is what a call does to a store.
type effect int

const (
	reads effect = iota
	writes
	writesOffsets
)

// method is a call that any gateway can make on the store of any other.
type method[Request, Response any] struct {
	name   peer.Method[Request, Response]
	effect effect
	run    func(Store, context.Context, Request) (Response, error)
}

func newMethod[Request, Response any](
	name string, e effect, run func(Store, context.Context, Request) (Response, error),
) *method[Request, Response] {
	return &method[Request, Response]{peer.Method[Request, Response]("backend." + name), e, run}
}

// serveAsLeader serves a method about a partition.
func (m *method[Request, Response]) serveAsLeader(b *Backend) {
	m.name.Handle(b.peers, func(ctx context.Context, request Request) (Response, error) {
		response, err := m.run(b.Store, ctx, request)
		return response, unknownAsNotLeader(err)
	})
}

// serveAsController serves a method about metadata.
func (m *method[Request, Response]) serveAsController(b *Backend) {
	m.name.Handle(b.peers, func(ctx context.Context, request Request) (Response, error) {
		response, err := m.run(b.Store, ctx, request)
		if changed := b.offsetsChanged.Load(); changed != nil && m.effect == writesOffsets && !refused(err) {
			(*changed)()
		}
		return response, err
	})
}

// unknownAsNotLeader makes the caller retry. It knows the partition, so either this gateway has
// not heard of it yet, or the caller is about to hear that it was deleted.
func unknownAsNotLeader(err error) error {
	if errors.Is(err, backend.ErrUnknownTopic) || errors.Is(err, backend.ErrUnknownPartition) {
		return backend.ErrNotLeader
	}
	return err
}

// refused reports whether a call went to the wrong gateway, and has had no effect.
func refused(err error) bool {
	return err != nil && (errors.Is(err, backend.ErrNotLeader) || errors.Is(err, backend.ErrNotController)) &&
		!errors.Is(err, backend.ErrOutcomeUnknown)
}

// onLeader runs the method on the leader of a partition.
func (m *method[Request, Response]) onLeader(ctx context.Context, b *Backend, p backend.Partition, request Request) (Response, error) {
	return m.route(ctx, b, request, func() int32 { return b.Leader(p).ID })
}

// onController runs the method on the controller.
func (m *method[Request, Response]) onController(ctx context.Context, b *Backend, request Request) (Response, error) {
	return m.route(ctx, b, request, func() int32 { return b.Membership().Controller })
}

func (m *method[Request, Response]) route(ctx context.Context, b *Backend, request Request, target func() int32) (Response, error) {
	var retry backoff
	for {
		response, err := m.run(b.Store, ctx, request)
		if !refused(err) {
			return response, err
		}
		if node := target(); b.isRemote(node) {
			response, err = send(ctx, b, m.name, m.effect, node, request)
		}
		if !refused(err) || !retry.wait(ctx) {
			return response, err
		}
	}
}

// send makes one call to a gateway.
func send[Request, Response any](
	ctx context.Context, b *Backend, name peer.Method[Request, Response], e effect, node int32, request Request,
) (Response, error) {
	backend.Waiting(ctx)
	bounded, cancel := context.WithTimeout(ctx, b.timeout)
	defer cancel()
	response, err := name.Call(bounded, b.peers, b.PeerAddress(node), request)
	return response, remoteError(ctx, e, node, err)
}

// remoteError gives a call that was cut short the error that a store would have returned.
func remoteError(ctx context.Context, e effect, node int32, err error) error {
	interrupted := errors.Is(err, peer.ErrNoResponse) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	switch {
	case !interrupted:
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	case e == reads || errors.Is(err, peer.ErrNotSent):
		return fmt.Errorf("%w: gateway %d: %s", backend.ErrUnavailable, node, err.Error())
	}
	return fmt.Errorf("%w: gateway %d: %s", backend.ErrOutcomeUnknown, node, err.Error())
}

// backoff paces the retries of one call. The zero value is ready for use.
type backoff struct {
	deadline time.Time
	pause    time.Duration
}

// wait pauses, and reports whether there is time for another attempt.
func (r *backoff) wait(ctx context.Context) bool {
	if r.pause == 0 {
		r.deadline = time.Now().Add(retryTime)
	}
	if !time.Now().Before(r.deadline) {
		return false
	}
	r.pause = min(max(2*r.pause, firstBackoff), maxBackoff)
	backend.Waiting(ctx)
	select {
	case <-time.After(r.pause):
		return true
	case <-ctx.Done():
		return false
	}
}
