package admin

import (
	"context"
	"io"
	stdlog "log"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/security/scram"
	"github.com/iggykafka/gateway/security/ssl"
)

// Module provides *Listener and serves the routes of the graph. It asks for a
// Config and a *zap.Logger. Where it comes first in the list of modules it is
// the first to start and the last to stop, so that health can be asked for in
// between, too.
var Module = fx.Module("admin",
	fx.Provide(fx.Annotate(provide, fx.ParamTags("", "", "", `optional:"true"`))),
	// In two steps: what routes depend on starts after the listener.
	fx.Invoke(func(*Listener) {}),
	fx.Invoke(mount),
)

func provide(lc fx.Lifecycle, c Config, log *zap.Logger, protocols *ssl.Protocols) *Listener {
	l := New(c, log)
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

// mount is called when everything that the routes depend on has been made, so
// its hook runs after theirs at the start, and before theirs at the end.
func mount(lc fx.Lifecycle, l *Listener, in routes) error {
	if l.cfg.BasicAuth && in.Sasl != nil {
		if p := offeredPasswords(in.Sasl, in.Server.All(), in.Mechanisms, in.Users); len(p) > 0 {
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

// stdLog takes what net/http has to say: mostly of clients that went away.
func (l *Listener) stdLog() *stdlog.Logger {
	std, err := zap.NewStdLogAt(l.log, zap.DebugLevel)
	if err != nil { // of a level that does not exist
		return nil
	}
	return std
}
