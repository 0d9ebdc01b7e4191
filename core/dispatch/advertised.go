package dispatch

import (
	"slices"
	"sync/atomic"

	"github.com/iggykafka/gateway/core/handler"
)

// advertised is the list of APIs for ApiVersions. It changes with handler.Spec.ShownWhile.
type advertised struct {
	specs       []handler.Spec
	conditional []int // indexes of the specs that are hidden and have ShownWhile
	latest      atomic.Pointer[apiList]
}

type apiList struct {
	shown []bool // for each conditional spec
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

// now returns the current list, which is shared. It allocates only after a change.
func (a *advertised) now() []handler.Range {
	list := a.latest.Load()
	for i, spec := range a.conditional {
		if a.specs[spec].ShownWhile() != list.shown[i] {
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
