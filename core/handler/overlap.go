package handler

import "time"

// MaxOverlap is the maximum number of requests that may be in progress on one connection.
// It equals the number of requests that an idempotent producer keeps in flight. Only a handler from
// [SharingSyncs] may exceed it.
const MaxOverlap = 5

// Overlapping returns a handler that has opted in to overlapping requests. Its calls
// receive a [Call.Overlap], provided that all middleware around it has opted in too. A type
// that embeds the result does not inherit the opt-in. A wrapper should opt in only if
// [Overlaps] is true for the handler that it wraps.
func Overlapping(h Handler) Handler { return &overlapping{Handler: h} }

// SharingSyncs is like [Overlapping], for a handler whose overlapping requests all wait for the same sync of the
// store. As long as no middleware or other handler wraps the result, a connection may have more than [MaxOverlap] of
// its small requests in progress. Middleware around OffsetCommit does not lower that limit.
func SharingSyncs(h Handler) Handler { return &overlapping{Handler: h, sharesSyncs: true} }

// Overlaps reports whether h was returned by [Overlapping] or [SharingSyncs].
func Overlaps(h Handler) bool {
	_, ok := h.(*overlapping)
	return ok
}

// SharesSyncs reports whether h was returned by [SharingSyncs].
func SharesSyncs(h Handler) bool {
	o, ok := h.(*overlapping)
	return ok && o.sharesSyncs
}

type overlapping struct {
	Handler
	sharesSyncs bool
}

// Overlap coordinates a request with the other requests in progress on its connection. An
// overlapping request has three phases:
//
//   - Until it calls Yield, the only other requests in progress are earlier ones that have
//     yielded.
//   - After Yield, it waits for its result concurrently with other requests.
//   - After AwaitTurn returns, the responses to all earlier requests have been sent.
//
// If a request does not yield, its response is sent before the next request begins. A
// request for another API, or for one that does not overlap, begins only after all earlier
// responses have been sent.
type Overlap interface {
	// Yield allows the next request to begin, though the server may still hold that back, as it does
	// if the client seems to wait for each response. Yield does not block. Call it at most once,
	// before Handle returns, and do not use Call.Login afterwards. Yield retains claims,
	// which later requests can test with Claimed. The handler defines their meaning.
	Yield(claims []uint64)
	// Claimed reports whether an earlier request yielded with the given claim and was still
	// being handled when this request began. A request whose response the client may
	// already have received holds no claims. Claimed may be called only before Yield.
	Claimed(claim uint64) bool
	// AwaitTurn waits until all earlier requests have completed, and returns how long it
	// waited.
	AwaitTurn() time.Duration
}

// AwaitTurn waits until the connection's earlier requests have completed, and adds the time
// to c.Waited; see [Overlap]. It returns immediately if c.Overlap is nil.
func (c Call) AwaitTurn() {
	if c.Overlap == nil {
		return
	}
	if waited := c.Overlap.AwaitTurn(); c.Waited != nil {
		*c.Waited += waited
	}
}
