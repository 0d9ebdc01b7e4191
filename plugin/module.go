package plugin

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"regexp"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/chain"
	"github.com/iggykafka/gateway/internal/wiring"
)

var validName = regexp.MustCompile(`^[a-z][a-z0-9_]*$`)

// New returns a plugin, for app.Main or gatewaytest.Start. The name must be unique, and
// consists of lowercase letters, digits and underscores. Each part is one of these:
//
//   - A [Middleware], [Filter], [BackendDecorator] or [CoordinatorDecorator].
//   - A constructor that returns one of those, and optionally an error. Its arguments are
//     injected: the plugin's settings, a *zap.Logger, a backend.Backend and so on.
//   - Any other constructor, as for fx.Provide. It may return a handler.Out, for example,
//     or state that other parts share.
//   - An fx.Option, such as pluginconfig.Section.
//
// Constructors and decorators also run when a gateway is only inspected, so they may run
// more than once. They should leave connections and goroutines to the hooks of an fx.Lifecycle.
func New(name string, parts ...any) fx.Option {
	if !validName.MatchString(name) {
		return fx.Error(fmt.Errorf("plugin %q: a name must start with a lowercase letter, followed by lowercase letters, digits or underscores", name))
	}
	options := make([]fx.Option, len(parts))
	for i, part := range parts {
		var err error
		if options[i], err = wire(name, i, part); err != nil {
			return fx.Error(fmt.Errorf("plugin %q: part %d (%T) %w", name, i+1, part, err))
		}
	}
	return wiring.Plugin(name, options...)
}

// linkers has a function for each type of part. It returns the option that adds the part
// with the given fx tag to its chain.
var linkers = map[reflect.Type]func(plugin, tag string) fx.Option{
	reflect.TypeFor[Middleware]():           linkMiddleware,
	reflect.TypeFor[Filter]():               linkFilter,
	reflect.TypeFor[BackendDecorator]():     linkBackend,
	reflect.TypeFor[CoordinatorDecorator](): linkCoordinator,
}

// wire returns the option for one part of a plugin.
func wire(plugin string, index int, part any) (fx.Option, error) {
	if option, ok := part.(fx.Option); ok {
		return option, nil
	}
	id := fmt.Sprintf("%s/%d", plugin, index)
	tag := fmt.Sprintf("name:%q", id)
	t := reflect.TypeOf(part)
	if link := linkers[t]; link != nil {
		return fx.Options(fx.Supply(fx.Annotated{Name: id, Target: part}), link(plugin, tag)), nil
	}
	if err := checkConstructor(t); err != nil {
		return nil, err
	}
	if link := linkers[t.Out(0)]; link != nil {
		return fx.Options(fx.Provide(fx.Annotated{Name: id, Target: part}), link(plugin, tag)), nil
	}
	return fx.Provide(part), nil
}

// checkConstructor refuses functions that fx would accept and then never call.
func checkConstructor(t reflect.Type) error {
	if t == nil || t.Kind() != reflect.Func || t.NumOut() == 0 {
		return errors.New("is not a Middleware, a Filter, a decorator, a constructor or an fx.Option")
	}
	if t.NumIn() > 0 && t.In(0) == reflect.TypeFor[context.Context]() {
		return errors.New("is not a constructor; pass it to plugin.Around, or put it into a plugin.Filter")
	}
	for i := range t.NumOut() {
		out := t.Out(i)
		for part := range linkers {
			switch {
			case out == part && i > 0:
				return fmt.Errorf("must return its %v as the first result; use one constructor for each part", part)
			case out != part && (out.AssignableTo(part) || out == reflect.PointerTo(part) || out == reflect.SliceOf(part)):
				return fmt.Errorf("must return a %v, not a %v", part, out)
			}
		}
	}
	return nil
}

// provideLink provides a chain.Link with a constructor whose first argument is the tagged part.
func provideLink(tag string, constructor any) fx.Option {
	return fx.Provide(fx.Annotate(constructor, fx.ParamTags(tag), fx.ResultTags(chain.Tag)))
}

func linkMiddleware(plugin, tag string) fx.Option {
	return provideLink(tag, func(m Middleware) chain.Link[handler.Handler] {
		return chain.NewLink(plugin, func(next handler.Handler) handler.Handler { return m.wrap(plugin, next) })
	})
}

func linkFilter(plugin, tag string) fx.Option {
	return provideLink(tag, func(
		f Filter, topics backend.Backend, log *zap.Logger, metrics prometheus.Registerer,
	) (chain.Link[handler.Handler], error) {
		filter, err := newFilter(plugin, f, topics, log, metrics)
		return chain.NewLink(plugin, filter.wrap), err
	})
}

func linkBackend(plugin, tag string) fx.Option {
	return fx.Options(
		provideLink(tag, func(d BackendDecorator) chain.Link[backend.Backend] { return chain.NewLink(plugin, d.wrap) }),
		chain.Require[backend.Backend](unchosen(plugin, "backend", "Backend")),
	)
}

func linkCoordinator(plugin, tag string) fx.Option {
	return fx.Options(
		provideLink(tag, func(d CoordinatorDecorator) chain.Link[coordinator.Coordinator] { return chain.NewLink(plugin, d.wrap) }),
		chain.Require[coordinator.Coordinator](unchosen(plugin, "coordinator", "Coordinator")),
	)
}

func unchosen(plugin, kind, list string) error {
	return fmt.Errorf("plugin %q decorates the %s, which requires gateway.%s() in the list of modules; register your own %[2]s there by name, with a chosen.Out",
		plugin, kind, list)
}
