// Package faults fails, delays and disconnects requests on demand, so that a test can see how its
// application copes. docs/tasks/failures.md describes the rules for users.
//
// It is an ordinary plugin, and can be read as an example of one:
//
//   - module.go puts the parts together.
//   - rule.go defines and checks a rule, and rules.go keeps those that have been added.
//   - middleware.go applies them. It uses groups.go and sessions.go to select requests, and
//     topics.go to fail a part of one. shares.go keeps a share session going through an error, and
//     stored.go fails a write after it has been stored.
//   - routes.go serves the rules on the admin listener.
package faults

import (
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/plugin"
)

// Name is the plugin's name. It is not "faults", which programs use for plugins of their own.
const Name = "injected_faults"

// Options returns the plugin, which provides *Rules. While it is off, it returns nothing, so that no
// request is wrapped.
func Options(on bool) fx.Option {
	if !on {
		return fx.Options()
	}
	return plugin.New(Name,
		newList, newMiddleware, newRules, provideRoutes, fx.Invoke(warn),
		plugin.Concurrent,  // middleware.go explains why Produce requests stay in order
		plugin.ShareGroups, // it hides no records that a share group could reveal
	)
}

// routesOut is an admin.Out with several routes.
type routesOut struct {
	fx.Out
	Routes []admin.Route `group:"gateway.admin,flatten"`
}

func provideRoutes(rules *Rules) routesOut { return routesOut{Routes: api{rules}.routes()} }

func warn(lc fx.Lifecycle, log *zap.Logger) {
	lc.Append(fx.StartHook(func() {
		log.Warn("fault injection is on: rules can fail any request; do not set the key faults in production")
	}))
}
