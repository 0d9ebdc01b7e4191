package coordinator

// Wrapper is a coordinator that adds behavior to another one. Embedding Coordinator
// hides the optional capabilities of the inner coordinator; Unwrap lets [As] find them.
type Wrapper interface {
	Unwrap() Coordinator
}

// As returns the first coordinator in c's chain of wrappers that implements T, starting
// with c itself. Use it to look up an optional capability. A wrapper overrides a capability
// by implementing it.
//
// c may be a [Coordinator] or any of the narrower interfaces that a handler takes. As with
// errors.As, a wrapper whose Unwrap method returns a slice of coordinators is searched
// depth-first.
func As[T any](c any) (found T, ok bool) {
	if found, ok = c.(T); ok {
		return found, true
	}
	switch wrapper := c.(type) {
	case Wrapper:
		return As[T](wrapper.Unwrap())
	case interface{ Unwrap() []Coordinator }:
		for _, inner := range wrapper.Unwrap() {
			if found, ok = As[T](inner); ok {
				break
			}
		}
	}
	return found, ok
}
