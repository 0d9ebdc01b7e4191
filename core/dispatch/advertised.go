package dispatch

import (
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
)

// advertised keeps the list of APIs that ApiVersions returns, which can change at run time; see handler.Spec.Hidden.
type advertised struct {
	table  *Table
	latest atomic.Pointer[[]handler.Range]
}

func newAdvertised(t *Table) *advertised {
	a := &advertised{table: t}
	a.refresh()
	return a
}

// forRequest returns the list for a request of an API. Only ApiVersions pays for computing it.
func (a *advertised) forRequest(key int16) []handler.Range {
	if key == kmsg.ApiVersions.Int16() {
		return a.refresh()
	}
	return *a.latest.Load()
}

func (a *advertised) refresh() []handler.Range {
	apis := a.table.APIs()
	a.latest.Store(&apis)
	return apis
}
