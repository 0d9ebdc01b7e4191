package handler

// Direct returns a handler that needs to know whether it is wrapped; see [Call.Wrapped]. A type
// that embeds the result is not direct, and neither is a handler that delegates to it. That is how
// the dispatcher tells them from the handler itself. A wrapper of Fetch must not call Direct: it
// would see incomplete requests, and placeholders instead of records.
func Direct(h Handler) Handler { return &direct{h} }

// IsDirect reports whether h was returned by [Direct].
func IsDirect(h Handler) bool {
	_, ok := h.(*direct)
	return ok
}

type direct struct{ Handler }
