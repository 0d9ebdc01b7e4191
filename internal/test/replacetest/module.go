// Package replacetest replaces every handler of a gateway with one that only delegates.
package replacetest

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
)

// Delegate passes each request to the handler that it embeds.
type Delegate struct{ handler.Handler }

// AllowShareGroups declares that it hides no records.
func (Delegate) AllowShareGroups() {}

// Table returns the handlers of the stock gateway.
func Table(t testing.TB) (table *dispatch.Table) {
	gatewaytest.Start(t, fx.Populate(&table))
	return table
}

// Module replaces the handler of every API in table with a [Delegate].
func Module(table *dispatch.Table) fx.Option {
	var constructors []fx.Option
	for _, spec := range table.Specs() {
		constructors = append(constructors, fx.Provide(func() handler.Replacement {
			return handler.Replace(kmsg.Key(spec.Key), func(original handler.Handler) handler.Handler { return Delegate{original} })
		}))
	}
	return fx.Options(constructors...)
}

// AllowImports exempts the replacement of Produce from the guard of imports.
func AllowImports(c *app.Config) {
	c.Mirror.ExemptPlugins = append(c.Mirror.ExemptPlugins, "handler.Replacement")
}
