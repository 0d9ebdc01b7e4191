package handler

import "go.uber.org/fx"

// Out is the result type of a handler's fx constructor. It adds the handler to the
// dispatcher's table.
type Out struct {
	fx.Out
	Handler Handler `group:"gateway.handlers"`
}

// Replacement is the result type of an fx constructor that replaces the existing handler of
// an API. The gateway does not start if the API has no handler to replace, or has more than
// one replacement. [Replace] builds one on the existing handler. To only see or change requests
// and responses, use plugin.Around.
type Replacement struct {
	fx.Out
	Handler Handler `group:"gateway.replacements"`
}

// In collects the handlers and replacements from which the dispatcher builds its table. fx
// supplies them in random order, and the table sorts them.
type In struct {
	fx.In
	Handlers     []Handler `group:"gateway.handlers"`
	Replacements []Handler `group:"gateway.replacements"`
}

// Optional is a parameter of an fx constructor, for a dependency that may be missing. Value is zero if no module
// provides a T.
type Optional[T any] struct {
	fx.In
	Value T `optional:"true"`
}
