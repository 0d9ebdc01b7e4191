package gatewaytest_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"

	adminlistener "github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/server"
)

// This file has the ways in which TestDocumentedCompositions starts a gateway.

// composed is the running gateway of a composition. Only startWithGatewaytest sets more than its address.
type composed struct {
	addr    string
	restart func()
	admin   *adminlistener.Listener // nil if the composition has none
}

func startWithGatewaytest(t *testing.T, options []fx.Option) *composed {
	gw := new(composed)
	listen := gatewaytest.Config(func(c *app.Config) { c.Admin.Listen = "127.0.0.1:0" })
	noteAdmin := func(listener *adminlistener.Listener) { gw.admin = listener }
	findAdmin := fx.Invoke(fx.Annotate(noteAdmin, fx.ParamTags(`optional:"true"`)))
	running := gatewaytest.Run(t, append(options, listen, findAdmin)...)
	gw.addr = running.Addr()
	gw.restart = running.Restart
	return gw
}

func startWithFx(t *testing.T, modules []fx.Option) *composed {
	var listener *server.Server
	running := fxtest.New(t, app.Options(inMemory(), zap.NewNop()), fx.Options(modules...), fx.Populate(&listener))
	running.RequireStart()
	t.Cleanup(running.RequireStop)
	return &composed{addr: listener.Addr().String()}
}

func startWithServe(t *testing.T, modules []fx.Option) *composed {
	started := make(chan string, 1)
	report := fx.Invoke(func(lifecycle fx.Lifecycle, listener *server.Server) {
		lifecycle.Append(fx.StartHook(func() { started <- listener.Addr().String() }))
	})
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- app.Serve(ctx, inMemory(), zap.NewNop(), append(modules, report)...) }()
	select {
	case addr := <-started:
		t.Cleanup(func() {
			stop()
			require.NoError(t, <-ended)
		})
		return &composed{addr: addr}
	case err := <-ended:
		stop()
		t.Fatalf("Serve returned before the gateway had started: %v", err)
		return nil
	}
}

// inMemory is the configuration of a gateway that leaves nothing behind.
func inMemory() app.Config {
	c := app.DefaultConfig()
	c.Server.Listen = "127.0.0.1:0"
	c.Admin.Listen = ""
	c.Storage.Backend = "memory"
	c.Groups.InitialRebalanceDelay = 0
	return c
}
