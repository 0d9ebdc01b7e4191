package app

import (
	"context"

	"go.uber.org/fx"
)

// If the context of a start ends, fx returns at once, and stops none of the modules that have started. They would keep
// their goroutines, their ports and the lock of the data directory. So only the start hooks get that context. The one
// that is running then fails, and fx stops the earlier modules, as it does after any error.

// hookContextKey is the key of the context that the start hooks get.
type hookContextKey struct{}

// startApp starts an application that has the lifecycle of cancelableHooks. After an error, nothing of it is running.
func startApp(ctx context.Context, app *fx.App) error {
	return app.Start(context.WithValue(context.WithoutCancel(ctx), hookContextKey{}, ctx))
}

// cancelableHooks is a lifecycle whose start hooks get the context that was passed to startApp.
type cancelableHooks struct{ fx.Lifecycle }

func (l cancelableHooks) Append(hook fx.Hook) {
	if start := hook.OnStart; start != nil {
		hook.OnStart = func(ctx context.Context) error {
			if own, ok := ctx.Value(hookContextKey{}).(context.Context); ok {
				ctx = own
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			return start(ctx)
		}
	}
	l.Lifecycle.Append(hook)
}
