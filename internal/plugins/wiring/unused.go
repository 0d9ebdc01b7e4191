package wiring

import (
	"regexp"
	"slices"

	"go.uber.org/zap"
)

// This file finds the filters, middleware and handlers that a program has provided in a form that the gateway does not
// collect. fx calls a constructor only if something needs its result, so such a part would be ignored in silence.

// rightForms says how to register each type of part. fx reports a type only by its name, which may be followed by a tag.
var rightForms = []struct {
	output       *regexp.Regexp
	kind, advice string
}{
	{regexp.MustCompile(`^(\[\])?\*?plugin\.Filter\b`), "filter", "pass the plugin.Filter or its constructor directly to plugin.New"},
	{regexp.MustCompile(`^(\[\])?\*?plugin\.Middleware\b`), "middleware", "pass the plugin.Middleware or its constructor directly to plugin.New"},
	{regexp.MustCompile(`^(\[\])?dispatch\.Middleware\b`), "middleware", "provide it as dispatch.Wrap{Middleware: m}"},
	{regexp.MustCompile(`^(\[\])?handler\.Handler\b`), "handler", "provide it as handler.Out{Handler: h} to add an API, or use handler.Replace to replace one"},
}

// tableType is the type whose constructor collects all filters, middleware and handlers.
const tableType = "*dispatch.Table"

// usage tracks which constructors fx has called.
type usage struct {
	uncalled []function
	// tableBuilt stays false in a command that only opens the store, and so uses no part at all.
	tableBuilt bool
}

func (u *usage) provided(f function) { u.uncalled = append(u.uncalled, f) }

func (u *usage) called(name, module string) {
	i := slices.IndexFunc(u.uncalled, func(f function) bool { return f.name == name && f.module == module })
	if i < 0 { // a decorator
		return
	}
	if slices.Contains(u.uncalled[i].outputs, tableType) {
		u.tableBuilt = true
	}
	u.uncalled = slices.Delete(u.uncalled, i, i+1)
}

// warn logs each part whose constructor has not been called.
func (u *usage) warn(log *zap.Logger) {
	if !u.tableBuilt {
		return
	}
	for _, f := range u.uncalled {
		for _, form := range rightForms {
			if slices.ContainsFunc(f.outputs, form.output.MatchString) {
				log.Warn("this "+form.kind+" is not registered, and has no effect; "+form.advice,
					zap.String("constructor", f.name), zap.String("module", f.module))
			}
		}
	}
}
