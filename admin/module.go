package admin

import (
	"context"
	"io"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin/internal/exposure"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/program/devmode"
	"github.com/iggykafka/gateway/internal/program/httpserver"
	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/security/scram"
	"github.com/iggykafka/gateway/security/ssl"
)

// Module provides *Listener and serves the routes in the fx graph. It needs a
// Config and a *zap.Logger. If listed first, it starts first and stops last, so
// that health checks also work during startup and shutdown.
var Module = fx.Module("admin",
	fx.Provide(fx.Annotate(provide, fx.ParamTags("", "", "", `optional:"true"`, `optional:"true"`, `optional:"true"`, `optional:"true"`, `optional:"true"`))),
	fx.Provide(func(l *Listener) devmode.AddressOut {
		return devmode.AddressOut{Address: devmode.Address{Name: "admin", Get: l.URL}}
	}),
	// Two steps, so that the routes' dependencies start after the listener.
	fx.Invoke(func(*Listener) {}),
	fx.Invoke(mount),
)

func provide(
	lc fx.Lifecycle, c Config, log *zap.Logger, protocols *ssl.Protocols, on network.Network, kafka server.Config, shared *Endpoint, dev devmode.Mode,
) *Listener {
	l := New(c, log)
	if shared != nil {
		l.endpoint, l.shared = shared, true
	}
	l.network, l.proxies, l.dev = on, httpserver.TrustedProxies(kafka), dev.On
	if c.Listen != "" && c.Certificate != "" && protocols != nil {
		var files io.Closer
		lc.Append(fx.StartStopHook(func() (err error) {
			l.tls, files, err = protocols.ServerConfig(server.NamedListener{
				Name: "admin", Section: "admin.", ListenerConfig: server.ListenerConfig{Certificate: c.Certificate, Key: c.Key, ClientAuth: "none"},
			})
			return err
		}, func() error { return files.Close() }))
	}
	lc.Append(fx.StartStopHook(l.Start, l.Stop))
	return l
}

type routes struct {
	fx.In
	Routes []Route `group:"gateway.admin"`

	// These are for admin.basic_auth.
	Server     server.Config       `optional:"true"`
	Sasl       *sasl.Sasl          `optional:"true"`
	Mechanisms []sasl.Mechanism    `group:"gateway.mechanisms"`
	Users      *scram.Passwords    `optional:"true"`
	Authorizer security.Authorizer `optional:"true"`
	Audit      security.Audit      `optional:"true"`
}

// mount runs after the routes' dependencies are constructed, so its hook starts
// after theirs and stops before them.
func mount(lc fx.Lifecycle, l *Listener, in routes, parts exposure.In) error {
	l.exposure = parts.Facts(l.Addr, l.cfg.BasicAuth)
	if l.cfg.BasicAuth && in.Sasl != nil {
		if p := httpserver.OfferedPasswords(in.Sasl, in.Server.All(), in.Mechanisms, in.Users); len(p) > 0 {
			l.auth = &basicAuth{in.Sasl, p, viewer.Policy{Authorizer: in.Authorizer, Audit: in.Audit}}
		}
	}
	if err := l.Mount(in.Routes); err != nil {
		return err
	}
	lc.Append(fx.Hook{
		OnStart: func(context.Context) error { l.Usable(); return nil },
		OnStop:  l.Unusable,
	})
	return nil
}
