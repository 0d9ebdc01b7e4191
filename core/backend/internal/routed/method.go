package routed

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// kind says on which gateway a call runs, and whether it changes anything there.
type kind int

const (
	leaderRead kind = iota
	leaderWrite
	controllerRead
	controllerWrite
	offsetsWrite // a controllerWrite that may change committed offsets
)

// method is a call that any gateway can make on the store of any other.
type method[Request, Response any] struct {
	name peer.Method[Request, Response]
	kind kind
	run  func(Store, context.Context, Request) (Response, error)
}

func newMethod[Request, Response any](
	name string, k kind, run func(Store, context.Context, Request) (Response, error),
) *method[Request, Response] {
	return &method[Request, Response]{peer.Method[Request, Response]("backend." + name), k, run}
}

// serve lets other gateways call the method.
func (m *method[Request, Response]) serve(b *Backend) {
	m.name.Handle(b.router.Peers, func(ctx context.Context, request Request) (Response, error) {
		response, err := m.run(b.Store, ctx, request)
		if changed := b.offsetsChanged.Load(); changed != nil && m.kind == offsetsWrite && !scaleout.Refused(err) {
			(*changed)()
		}
		if m.kind == leaderRead || m.kind == leaderWrite {
			err = unknownAsNotLeader(err)
		}
		return response, err
	})
}

// unknownAsNotLeader turns an unknown topic or partition into backend.ErrNotLeader, so that the calling gateway
// retries. That gateway knows the partition. So either this one has not heard of its creation yet, or the caller is
// about to hear of its deletion.
func unknownAsNotLeader(err error) error {
	if errors.Is(err, backend.ErrUnknownTopic) || errors.Is(err, backend.ErrUnknownPartition) {
		return backend.ErrNotLeader
	}
	return err
}

// onLeader runs the method on the leader of a partition.
func (m *method[Request, Response]) onLeader(ctx context.Context, b *Backend, p backend.Partition, request Request) (Response, error) {
	return m.route(ctx, b, request, func() int32 { return b.Leader(p).ID })
}

// onController runs the method on the controller.
func (m *method[Request, Response]) onController(ctx context.Context, b *Backend, request Request) (Response, error) {
	return m.route(ctx, b, request, func() int32 { return b.Membership().Controller })
}

// route runs the method on the local store. If the store refuses because another gateway is responsible, route sends
// the call to the gateway that target names, with retries.
//
// Each retry begins with the local store again. This gateway may have become responsible meanwhile. And if no gateway
// is, the local store's error gives the reason.
func (m *method[Request, Response]) route(ctx context.Context, b *Backend, request Request, target func() int32) (response Response, err error) {
	if response, err = m.run(b.Store, ctx, request); !scaleout.Refused(err) {
		return response, err
	}
	backend.Waiting(ctx)
	err = b.router.Retry(ctx, func() (err error) {
		response, err = m.run(b.Store, ctx, request)
		if node := target(); scaleout.Refused(err) && b.isRemote(node) {
			response, err = scaleout.Send(ctx, b.router, node, m.name, request)
			if m.kind == leaderRead || m.kind == controllerRead {
				err = scaleout.ReadOnly(err)
			}
		}
		return err
	})
	return response, err
}
