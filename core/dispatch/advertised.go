package dispatch

import (
	"slices"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/handler"
)

// advertised caches the list of APIs that ApiVersions returns. The list can change at run time: a
// hidden API is included while its handler.Spec.ShownWhile function returns true.
type advertised struct {
	specs       []handler.Spec
	conditional []int // indexes of the specs that are hidden and have ShownWhile
	latest      atomic.Pointer[apiList]
}

// apiList is one immutable version of the list.
type apiList struct {
	shown []bool // result of ShownWhile for each index in advertised.conditional
	apis  []handler.Range
}

func newAdvertised(t *Table) *advertised {
	a := &advertised{specs: t.specs}
	for i := range t.specs {
		if t.specs[i].Hidden && t.specs[i].ShownWhile != nil {
			a.conditional = append(a.conditional, i)
		}
	}
	a.latest.Store(&apiList{shown: make([]bool, len(a.conditional)), apis: t.apis})
	return a
}

// current returns the current list, which the caller must not modify. It rebuilds the list only if the
// result of a ShownWhile function has changed.
func (a *advertised) current() []handler.Range {
	list := a.latest.Load()
	for i, specIndex := range a.conditional {
		if a.specs[specIndex].ShownWhile() != list.shown[i] {
			return a.rebuild()
		}
	}
	return list.apis
}

func (a *advertised) rebuild() []handler.Range {
	list := &apiList{}
	for i := range a.specs {
		shown := !a.specs[i].Hidden
		if slices.Contains(a.conditional, i) {
			shown = a.specs[i].ShownWhile()
			list.shown = append(list.shown, shown)
		}
		if shown {
			list.apis = append(list.apis, a.specs[i].Advertised())
		}
	}
	a.latest.Store(list)
	return list.apis
}
