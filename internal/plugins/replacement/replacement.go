// Package replacement builds the replacements that handler.Replace returns.
package replacement

import (
	"slices"

	"github.com/iggykafka/gateway/core/handler"
)

// Set holds the replacements of one gateway, and builds each at most once, although Build has two callers. The
// dispatcher needs all replacements, once all handlers exist. Share groups need that of Fetch earlier: they stay off if
// it could hide records that ShareFetch would then deliver, and their handlers cannot be created until that is decided.
type Set struct{ all []Replacement }

// Replacement is a handler that replaces another.
type Replacement struct {
	// Handler is one of three things:
	//
	//   - a handler.Unbuilt, until [Set.Build] gets the original handler of its API
	//   - the finished handler, which a module has supplied, or which Set.Build has built
	//   - nil, if a module has supplied or built nil
	Handler handler.Handler
	// From is what Handler was built from, or nil.
	From *handler.Unbuilt
}

// NewSet returns the set of the given replacements.
func NewSet(replacements []handler.Handler) *Set {
	s := new(Set)
	for _, h := range replacements {
		s.all = append(s.all, Replacement{Handler: h})
	}
	return s
}

// Build builds the replacements of the given handlers, and returns all replacements. s may be nil.
func (s *Set) Build(originals ...handler.Handler) []Replacement {
	if s == nil {
		return nil
	}
	for i, r := range s.all {
		unbuilt, ok := r.Handler.(handler.Unbuilt)
		if !ok || r.From != nil {
			continue
		}
		sameAPI := func(h handler.Handler) bool { return h != nil && h.Spec().Key == unbuilt.Spec().Key }
		if at := slices.IndexFunc(originals, sameAPI); at >= 0 {
			s.all[i] = Replacement{unbuilt.Build(originals[at]), &unbuilt}
		}
	}
	return s.all
}
