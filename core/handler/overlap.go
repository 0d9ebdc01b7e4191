package handler

import "time"

// MaxOverlap is how many requests of one connection may be in progress at once. It is the number
// that an idempotent producer keeps in flight.
const MaxOverlap = 5

// Overlapping opts a handler in to overlapping requests: its calls get a [Call.Overlap], unless
// some middleware has not opted in. A type that embeds the result has not opted in. A wrapper opts
// in only if [Overlaps] reports that what it wraps has.
func Overlapping(h Handler) Handler { return &overlapping{h} }

// Overlaps reports whether h is a result of [Overlapping].
func Overlaps(h Handler) bool {
	_, ok := h.(*overlapping)
	return ok
}

type overlapping struct{ Handler }

// Overlap is a request's place among those that are in progress on its connection.
//
// Such a request has three phases. Until it yields, it runs alone, except for earlier requests
// that have yielded. Then it waits, beside the others. After AwaitTurn, all earlier requests have
// been answered. A request that does not yield is answered before the next one begins, and a
// request for an API that does not overlap begins only when all earlier ones have been answered.
type Overlap interface {
	// Yield lets the next request begin. It is called at most once, before Handle returns, and
	// does not block. It keeps claims, whose meaning is up to the handler. Call.Login must not be
	// used afterwards.
	Yield(claims []uint64)
	// Claimed reports whether a request that was still being handled when this one began has
	// yielded with the claim. A request whose response the client may have seen claims nothing.
	// It may be called only before Yield.
	Claimed(claim uint64) bool
	// AwaitTurn waits until all earlier requests have ended, and returns how long that took.
	AwaitTurn() time.Duration
}

// AwaitTurn waits until the connection's earlier requests have ended; see [Overlap]. The time
// counts as waited.
func (c Call) AwaitTurn() {
	if c.Overlap == nil {
		return
	}
	if waited := c.Overlap.AwaitTurn(); c.Waited != nil {
		*c.Waited += waited
	}
}
