// Package wiring builds fx applications, and explains why one cannot be built. Its errors
// name the plugins and modules involved, and have no stack traces. It also warns of parts
// that have no effect.
package wiring

import (
	"fmt"
	"regexp"
	"strings"

	"go.uber.org/fx"
	"go.uber.org/fx/fxevent"
	"go.uber.org/zap"
)

// New returns an application made of base and modules. It passes log and events to [Logger],
// unless one of the modules sets another logger.
func New(log *zap.Logger, events fxevent.Logger, base fx.Option, modules ...fx.Option) (*fx.App, error) {
	r := &recorder{next: events}
	app := fx.New(base, fx.Logger(r), Logger(log, r), fx.Options(modules...))
	r.built = true
	if err := app.Err(); err != nil {
		return nil, r.graph.explain(err)
	}
	return app, nil
}

// Logger sends fx's events to events. When the application starts, it warns in log of each filter,
// middleware and handler that is provided but not used.
func Logger(log *zap.Logger, events fxevent.Logger) fx.Option {
	return fx.WithLogger(func(p loggerParams) fxevent.Logger {
		r := &usageRecorder{next: events, usage: usage{handlerTypes: p.HandlerTypes}}
		if p.Lifecycle != nil {
			p.Lifecycle.Append(fx.StartHook(func() { r.usage.warn(log) }))
		}
		return r
	})
}

type loggerParams struct {
	fx.In
	// After an invalid option, fx provides nothing, but still creates its logger.
	Lifecycle    fx.Lifecycle `optional:"true"`
	HandlerTypes []string     `group:"gateway.handler_types"`
}

// HandlerType declares that the named type implements handler.Handler, which fx's events do not reveal.
// [Logger] then also warns of an unused constructor of that type.
func HandlerType(name string) fx.Option {
	return fx.Supply(fx.Annotated{Group: "gateway.handler_types", Target: name})
}

// usageRecorder notes which constructors are provided, and which are called.
type usageRecorder struct {
	next  fxevent.Logger
	usage usage
}

func (r *usageRecorder) LogEvent(event fxevent.Event) {
	r.next.LogEvent(event)
	switch e := event.(type) {
	case *fxevent.Provided:
		r.usage.provided(functionID{e.ConstructorName, e.ModuleName}, e.OutputTypeNames...)
	case *fxevent.Supplied:
		r.usage.provided(functionID{"fx.Supply(" + e.TypeName + ")", e.ModuleName}, e.TypeName)
	case *fxevent.Run:
		name := e.Name
		if e.Kind == "supply" { // fx calls it "stub(TYPE)"
			name = "fx.Supply" + strings.TrimPrefix(name, "stub")
		}
		r.usage.called(functionID{name, e.ModuleName})
	}
}

// pluginPrefix starts the names of the fx modules that are plugins.
const pluginPrefix = "plugin "

// pluginName is provided by every plugin under its name, so that two of one name clash.
type pluginName struct{}

// Plugin returns the fx module of a plugin.
func Plugin(name string, options ...fx.Option) fx.Option {
	claim := fx.Provide(fx.Annotated{Name: name, Target: func() pluginName { return pluginName{} }})
	listed := fx.Provide(fx.Annotated{Group: "gateway.plugin_names", Target: func() string { return name }})
	return fx.Module(pluginPrefix+name, claim, listed, fx.Options(options...))
}

// Plugins is the parameter that receives the names of all plugins, in any order.
type Plugins struct {
	fx.In
	Names []string `group:"gateway.plugin_names"`
}

// recorder notes which module each function belongs to.
type recorder struct {
	next  fxevent.Logger
	built bool
	graph graph
}

func (r *recorder) LogEvent(event fxevent.Event) {
	r.next.LogEvent(event)
	if r.built {
		return
	}
	switch e := event.(type) {
	case *fxevent.Provided:
		r.graph.add(function{name: e.ConstructorName, module: e.ModuleName, outputs: e.OutputTypeNames}, e.Err)
	case *fxevent.Supplied:
		r.graph.add(function{name: "fx.Supply", module: e.ModuleName, outputs: []string{e.TypeName}}, e.Err)
	case *fxevent.Decorated:
		r.graph.add(function{name: e.DecoratorName, module: e.ModuleName, outputs: e.OutputTypeNames, decorates: true}, e.Err)
	case *fxevent.Replaced:
		r.graph.add(function{name: "fx.Replace", module: e.ModuleName, outputs: e.OutputTypeNames, decorates: true}, e.Err)
	case *fxevent.Invoking:
		r.graph.add(function{name: e.FunctionName, module: e.ModuleName}, nil)
	case *fxevent.Run:
		if e.Err != nil && r.graph.failed == nil && strings.HasPrefix(e.ModuleName, pluginPrefix) {
			r.graph.failed = &function{name: e.Name, module: e.ModuleName}
		}
	}
}

var providedLine = regexp.MustCompile(`PROVIDE\s.* <= (.*) from module "(.*)"`)

// Printf receives the events as text if the graph has a cycle, because fx cannot create the
// event logger then. Without this method, fx would write them all to standard error.
func (r *recorder) Printf(format string, args ...any) {
	if line := providedLine.FindStringSubmatch(fmt.Sprintf(format, args...)); line != nil && !r.built {
		r.graph.add(function{name: line[1], module: line[2]}, nil)
	}
}
