package handler

// Direct marks a handler that uses optimizations which are safe only if no other code sees its requests and
// responses. The standard Fetch handler is one. Most handlers do not need this.
//
// Such a handler checks that [IsDirect] holds for [Call.Served]. A type that embeds the result of Direct is not direct,
// and neither is a handler that delegates to it, so wrapping a handler turns those optimizations off. A wrapper of
// Fetch must not call Direct: it would then see incomplete requests, and placeholders instead of records.
func Direct(h Handler) Handler { return &direct{h} }

// IsDirect reports whether h was returned by [Direct].
func IsDirect(h Handler) bool {
	_, ok := h.(*direct)
	return ok
}

type direct struct{ Handler }
