package dispatch

import (
	"context"
	"fmt"
	"reflect"
	"runtime"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/util/chain"
)

// Chain returns the names of the plugins and the [Middleware] functions around the
// handler of an API, outermost first. The slice is shared: read only.
func (t *Table) Chain(key int16) []string { return t.entries[key].chain }

// wrap puts middleware around the entry's handler, and the links of plugins around that.
// A link leaves an API alone by returning the handler that it is given.
func (e *entry) wrap(middleware []Middleware, links []chain.Link[handler.Handler]) {
	e.overlaps = handler.Overlaps(e.Handler)
	for _, wrap := range slices.Backward(middleware) {
		e.Handler = wrap(e.Handler)
		e.chain = append(e.chain, wrap.name())
		if !handler.Overlaps(e.Handler) {
			e.keepSerial(wrap.name())
		}
	}
	e.served = e.Handler
	var next handler.Handler = &layer{Handler: e.Handler, spec: e.spec}
	for _, link := range chain.InnermostFirst(links) {
		if wrapped := link.Wrap(next); wrapped != next {
			next = &layer{wrapped, link.Plugin, e.spec}
			e.Handler, e.chain = next, append(e.chain, link.Plugin)
			if !link.Concurrent {
				e.keepSerial(link.Plugin)
			}
		}
	}
	slices.Reverse(e.chain)
}

// name returns the function's name as it appears in stack traces.
func (m Middleware) name() string { return runtime.FuncForPC(reflect.ValueOf(m).Pointer()).Name() }

// layer marks the panics that start in one plugin, or in the handler below all plugins.
type layer struct {
	handler.Handler
	plugin string // empty for the handler
	spec   handler.Spec
}

// Spec returns the spec as the table has completed it.
func (l *layer) Spec() handler.Spec { return l.spec }

func (l *layer) Handle(ctx context.Context, call handler.Call, req kmsg.Request) (kmsg.Response, error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case layerPanic:
			panic(p)
		default:
			panic(layerPanic{l.plugin, p})
		}
	}()
	return l.Handler.Handle(ctx, call, req)
}

// layerPanic is a panic on its way out through the layers. The stack still shows where
// it started.
type layerPanic struct {
	plugin string
	value  any
}

func (p layerPanic) String() string {
	if p.plugin == "" {
		return fmt.Sprint(p.value)
	}
	return fmt.Sprintf("plugin %q: %v", p.plugin, p.value)
}
