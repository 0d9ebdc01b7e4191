package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/wire"
	"github.com/iggykafka/gateway/internal/util/fair"
)

// A Produce request stays in memory until the backend has stored it. If producers send more than the
// backend takes, enough connections would fill any budget, and all other requests would wait behind them.
// So large Produce requests have a share of the budget. The rest wait unread, in their sockets.

// producerLapse is how long a request counts towards that share while it is still arriving. Announcing a
// size must not be enough to keep other producers waiting. But once half of the budget is in use, those that
// arrive slowly may be what fills it, so they go on counting.
const producerLapse = 250 * time.Millisecond

// noAcksWait is how much longer a request with acks=0 may wait. Its producer does not retry, so closing its
// connection loses the records. This is as long as Java's producer retries the others by default.
const noAcksWait = 2 * time.Minute

func newProducerShare(cfg Config, budget *guard.Budget) *fair.Gate {
	share := cfg.MemoryBudget / 4
	scarce := func() bool { return budget.Stats().Used > cfg.MemoryBudget/2 }
	return fair.NewGate(share, fair.Options{Headroom: share / 16, Lapse: producerLapse, Extend: scarce})
}

// awaitProducerShare waits until a request may be read, if it is a large Produce request.
func (c *conn) awaitProducerShare(t *turn) error {
	if t.size <= freeMemory || c.caller.Session != nil && !c.begun {
		return nil
	}
	start, err := c.in.Peek(t.size)
	if err != nil {
		return err
	}
	header, err := wire.ParseHeader(start)
	if err != nil || header.Key != kmsg.Produce.Int16() {
		return err
	}
	t.share = c.s.producers.TryEnter(int64(t.size))
	if t.share != nil {
		return nil
	}
	// While the share is scarce, each connection has only one such request.
	if err := t.Wait(); err != nil {
		return err
	}
	// The end of an unread connection goes unnoticed, so the wait has a limit.
	limit := c.s.cfg.ReadTimeout + c.s.cfg.BudgetWait
	if hasNoAcks(header, start) {
		limit += noAcksWait
	}
	ctx, cancel := context.WithTimeout(c.ctx, limit)
	defer cancel()
	began := time.Now()
	t.share, err = c.s.producers.Enter(ctx, int64(t.size))
	refused := errors.Is(err, context.DeadlineExceeded)
	c.s.budget.RecordWait(time.Since(began), refused)
	if refused {
		return fmt.Errorf("%w: producers send more than the backend stores, and a request has waited for %v", guard.ErrBudget, limit)
	}
	c.socket.readBy = c.socket.readBy.Add(time.Since(began))
	return err
}

// hasNoAcks reports whether the start of a Produce request has acks=0.
func hasNoAcks(header wire.Header, start []byte) bool {
	const transactionalIDVersion = 3
	req := kmsg.ProduceRequest{Version: header.Version}
	_, body, err := wire.Split(start, req.IsFlexible())
	if err != nil {
		return false
	}
	fields := kbin.Reader{Src: body}
	if req.IsFlexible() {
		fields.CompactNullableString()
	} else if req.Version >= transactionalIDVersion {
		fields.NullableString()
	}
	acks := fields.Int16()
	return fields.Ok() && acks == 0
}
