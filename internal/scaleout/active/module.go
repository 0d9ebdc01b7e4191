package active

import (
	"context"
	"errors"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Module provides *peer.Node, *iggy.ScaleOutOptions and dispatch.Forwarder, which are nil unless
// the Config enables the mode.
var Module = fx.Module("scaleout", fx.Provide(provideNode, provideForwarder))

// Options gives Module its configuration and, if that enables the mode, makes the gateway a broker
// of the cluster.
//
// It belongs at the top level, whose functions fx invokes after those of all modules. So the
// gateway is announced after everything else has started, and leaves before anything stops.
func Options(c Config, secrets *Secrets) fx.Option {
	if !c.Enabled {
		return fx.Options()
	}
	return fx.Options(fx.Supply(c, secrets), fx.Invoke(join))
}

type nodeParams struct {
	fx.In
	Lifecycle fx.Lifecycle
	Config    Config          `optional:"true"`
	Network   network.Network `optional:"true"`
	Server    server.Config
	Secrets   *Secrets `optional:"true"`
	Node      *settings.Node
	Log       *zap.Logger
}

// provideNode runs before the store's constructor, so the node outlives the store.
func provideNode(p nodeParams) (*peer.Node, *iggy.ScaleOutOptions, error) {
	if !p.Config.Enabled {
		return nil, nil, nil
	}
	if err := p.Server.Validate(); err != nil {
		return nil, nil, err
	}
	log := p.Log.Named("scale_out")
	node, err := newNode(p.Config, p.Secrets, log)
	if err != nil {
		return nil, nil, err
	}
	node.Network = p.Network
	p.Lifecycle.Append(fx.StartStopHook(func() error { return listen(node, p.Config, p.Server.All()[0].ListenerConfig, log) }, node.Close))
	return node, &iggy.ScaleOutOptions{NodeID: p.Node.ID, Peers: node}, nil
}

type forwarderParams struct {
	fx.In
	Peers   *peer.Node
	Table   *dispatch.Table
	Backend backend.Backend `optional:"true"`
	Store   *iggy.Store     `optional:"true"`
}

func provideForwarder(p forwarderParams) (dispatch.Forwarder, error) {
	if p.Peers == nil {
		return nil, nil
	}
	r := scaleout.RolesOf(p.Backend)
	switch {
	case r != nil:
		return newForwarder(r, p.Peers, p.Table), nil
	case p.Store != nil:
		return nil, errors.New("scale_out.enabled: a decorator hides the capabilities of the Iggy backend; give it the Unwrap method of backend.Wrapper")
	}
	return nil, ErrBackend
}

type joinParams struct {
	fx.In
	Lifecycle  fx.Lifecycle
	Peers      *peer.Node `optional:"true"`
	Backend    backend.Backend
	Node       *settings.Node
	Server     *server.Server
	Dispatcher *dispatch.Dispatcher // it needs the Forwarder, so the backend has roles
	Budget     *guard.Budget
	Log        *zap.Logger
}

func join(p joinParams) error {
	if p.Peers == nil {
		return errors.New("scale_out.enabled: this program does not support it, because it is composed without gateway.Core()")
	}
	r, log := scaleout.RolesOf(p.Backend), p.Log.Named("scale_out")
	forwarded := newReceiver(r, p.Peers, p.Dispatcher, p.Budget, log)
	p.Lifecycle.Append(fx.StopHook(forwarded.stop))
	broker := presence{r, p.Server, log}
	p.Lifecycle.Append(fx.StartHook(func(ctx context.Context) error { return broker.register(ctx, p.Backend, p.Node) }))
	p.Lifecycle.Append(fx.StartStopHook(broker.announce, broker.leave))
	return nil
}
