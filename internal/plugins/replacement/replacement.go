// Package replacement builds the replacements that handler.Replace returns.
package replacement

import (
	"slices"

	"github.com/iggykafka/gateway/core/handler"
)

// Set holds the replacements of one gateway, and builds each at most once, although Build has two callers. The
// dispatcher needs all replacements. The guard of share groups needs that of Fetch earlier, because other handlers
// depend on the guard's decision.
type Set struct{ all []Replacement }

// Replacement is a handler that replaces another.
type Replacement struct {
	// Handler is nil if a module has supplied or built nil. It is a handler.Unbuilt as long as no
	// handler of its API has been passed to [Set.Build].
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
