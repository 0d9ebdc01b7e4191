package oauthbearer

import (
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/internal/health/problem"
)

type params struct {
	fx.In
	Config    Config `optional:"true"`
	Log       *zap.Logger
	Lifecycle fx.Lifecycle
	Metrics   prometheus.Registerer `optional:"true"`
	Logins    sasl.Config           `optional:"true"`
	Problems  *problem.Conditions   `optional:"true"`
}

// enabled reports whether sasl.mechanisms selects the mechanism.
func (p params) enabled() bool {
	return len(p.Logins.Mechanisms) == 0 || slices.Contains(p.Logins.Mechanisms, Name)
}

// Module adds OAUTHBEARER to the mechanisms that sasl.mechanisms can select.
// The mechanism is usable only if the [Config] names a key set.
var Module = fx.Module("oauthbearer", fx.Provide(func(p params) (sasl.Out, error) {
	p.Config.warn(p.Log.Named("oauthbearer"))
	if p.Config.JWKS == "" {
		return sasl.Out{Mechanism: New(nil)}, nil // without a verifier, the mechanism is disabled
	}
	if err := p.Config.Validate(); err != nil {
		return sasl.Out{}, err
	}
	keys := NewKeys(p.Config, p.Log)
	tokens, err := NewTokens(p.Config, keys)
	if err != nil {
		return sasl.Out{}, err
	}
	if p.Problems != nil && p.enabled() {
		p.Problems.Watch(keys.missing)
	}
	p.Lifecycle.Append(fx.StartStopHook(keys.Start, keys.Stop))
	return sasl.Out{Mechanism: New(tokens)}, keys.registerMetrics(p.Metrics)
}))
