package users

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
)

// Out replaces the [Store] with another source of credentials.
type Out struct {
	fx.Out
	Credentials security.ScramCredentials `group:"gateway.scramcredentials"`
}

// Module provides security.ScramCredentials. If another module provides an
// [Out], its credentials are used. Otherwise Module creates a [Store], for which
// a [Config] is optional. Module requires a backend.Backend and a logger.
var Module = fx.Module("users", fx.Provide(provide))

type params struct {
	fx.In
	Config    Config `optional:"true"`
	Backend   backend.Backend
	Log       *zap.Logger
	Lifecycle fx.Lifecycle
	Metrics   prometheus.Registerer       `optional:"true"`
	Others    []security.ScramCredentials `group:"gateway.scramcredentials"`
}

func provide(p params) (security.ScramCredentials, error) {
	switch len(p.Others) {
	case 0:
		s := New(p.Config, p.Backend, p.Log.Named("users"))
		p.Lifecycle.Append(fx.StartStopHook(s.Start, s.Stop))
		return s, s.registerMetrics(p.Metrics)
	case 1:
		return p.Others[0], nil
	}
	return nil, errors.New("two modules provide SCRAM credentials; leave one out")
}
