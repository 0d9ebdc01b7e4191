package server

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/internal/protocol/wire"
	"github.com/iggykafka/gateway/internal/util/fair"
)

// turn is the state of one request, from its first byte until its response is written. conn.run reuses it for the
// next request.
type turn struct {
	ctx   context.Context // the connection's, with the request's grace period if it has one
	frame wire.Frame
	lease guard.Lease
	share *fair.Ticket // of a large Produce request (admission.go)
	early bool         // the previous request may still be in flight
	size  int          // in bytes
	conn  *conn

	before  *yielded // the last request that was in progress when this one began, or nil
	yielded *yielded // set when this one yields
	lone    bool     // it has not yielded, because its client seems to wait for each response
	more    bool     // its handler has called AllowMore
	extra   bool     // it holds one of the server's extraSlots
}

// is reports whether the request is for an API.
func (t *turn) is(api kmsg.Key) bool {
	head, err := wire.ParseHeader(t.frame.Payload)
	return err == nil && head.Key == api.Int16()
}

func (t *turn) releaseFrame() {
	t.frame.Release()
	t.share.Leave()
	t.share = nil
}

func (t *turn) release() {
	t.releaseFrame()
	t.lease.Release()
	if t.extra {
		t.conn.s.extraSlots.Release(1)
	}
	t.lone, t.more, t.extra = false, false, false
}
