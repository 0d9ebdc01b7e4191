package e2e

import (
	"testing"

	"go.uber.org/fx"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// compose builds a gateway without starting it, and returns its dispatch table and handlers.
func compose(t *testing.T, modules ...fx.Option) (*dispatch.Table, []handler.Handler, error) {
	t.Helper()
	config := app.DefaultConfig()
	config.Storage.Backend = "memory"
	var table *dispatch.Table
	var handlers []handler.Handler
	gw := fx.New(
		app.Options(config, zap.NewNop()),
		fx.Options(modules...),
		fx.Populate(&table),
		fx.Invoke(func(in handler.In) { handlers = in.Handlers }),
	)
	return table, handlers, gw.Err()
}
