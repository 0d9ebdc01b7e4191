package exposure

import (
	"cmp"
	"net"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/program/devmode"
	"github.com/iggykafka/gateway/security/ssl"
)

// In collects the parts of a gateway that the [Facts] describe.
type In struct {
	fx.In
	Dev        devmode.Mode        `optional:"true"`
	Server     server.Config       `optional:"true"`
	TLS        ssl.Config          `optional:"true"`
	SSL        *ssl.Protocols      `optional:"true"`
	Authorizer security.Authorizer `optional:"true"`
}

// Facts returns the facts for an admin listener. address is nil if the gateway has none.
func (in In) Facts(address func() net.Addr, basicAuth bool) Facts {
	f := Facts{Authorizer: in.Authorizer != nil, Listeners: in.Server.All()}
	if address != nil {
		f.Address = address
		f.BasicAuth = basicAuth
		f.Dev = in.Dev.On
	}
	if in.SSL != nil {
		f.ClientAuth = cmp.Or(in.TLS.ClientAuth, "none")
	}
	return f
}
