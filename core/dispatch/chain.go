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

// This file wraps each API's handler in its middleware. There are two kinds. A request first passes
// through the wrappers of plugins, each of which is a chain.Link, then through the plain
// [Middleware] functions, and finally reaches the handler.

// Chain returns the names of the plugins and the [Middleware] functions around the handler of an
// API, outermost first. The caller must not modify the slice.
func (t *Table) Chain(key int16) []string { return t.entries[key].chain }

// wrap replaces e.Handler with the fully wrapped handler, working from the inside out, and lists
// the wrappers' names in e.chain.
//
// It also decides whether several requests for the API may be in progress on one connection
// (e.overlaps). That requires the handler and every wrapper to allow it. disableOverlap turns it
// off, and remembers which wrapper was the reason.
func (e *entry) wrap(middleware []Middleware, links []chain.Link[handler.Handler]) {
	e.overlaps = handler.Overlaps(e.Handler)
	for _, mw := range slices.Backward(middleware) {
		e.Handler = mw(e.Handler)
		e.chain = append(e.chain, mw.name())
		if !handler.Overlaps(e.Handler) {
			e.disableOverlap(mw.name())
		}
	}
	// Remember the handler as it is before the plugins wrap it. The handler receives this value in
	// handler.Call.Served; if the value is not the handler itself, something else wraps it.
	e.served = e.Handler
	var next handler.Handler = &layer{Handler: e.Handler, spec: e.spec}
	for _, link := range chain.InnermostFirst(links) {
		// A plugin that is not interested in this API returns next unchanged, and is left out.
		if wrapped := link.Wrap(next); wrapped != next {
			next = &layer{wrapped, link.Plugin, e.spec}
			e.Handler, e.chain = next, append(e.chain, link.Plugin)
			if !link.Concurrent {
				e.disableOverlap(link.Plugin)
			}
		}
	}
	slices.Reverse(e.chain)
}

// name returns the function's name as it appears in stack traces.
func (m Middleware) name() string { return runtime.FuncForPC(reflect.ValueOf(m).Pointer()).Name() }

// layer wraps one plugin's handler, or the handler inside all plugins, so that a panic can be
// attributed to the code that caused it.
type layer struct {
	handler.Handler
	plugin string // the plugin's name; empty for the handler inside all plugins
	spec   handler.Spec
}

// Spec returns the API's Spec with the defaults that the Table has filled in, whatever the wrapped
// handler's own Spec method returns.
func (l *layer) Spec() handler.Spec { return l.spec }

// Handle calls the wrapped handler. If that panics, the innermost layer adds its plugin's name and
// panics again. Outer layers pass the panic on unchanged, and the Dispatcher recovers it.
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

// layerPanic is a panic value together with the name of the plugin that panicked. The stack trace
// still shows where the original panic happened.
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
