package sasl

import (
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/plugins/choice"
)

// Out adds a mechanism to those that sasl.mechanisms can select.
type Out struct {
	fx.Out
	Mechanism Mechanism `group:"gateway.mechanisms"`
}

type params struct {
	fx.In
	Config     Config
	Mechanisms []Mechanism    `group:"gateway.mechanisms"`
	Audit      security.Audit `optional:"true"`
	Metrics    prometheus.Registerer
	// Only the limiter's throttled addresses are used here.
	Limiter *security.CPULimiter `optional:"true"`
}

// Module provides *Sasl, also as server.Logins, the interface through which the server creates SASL
// sessions. It requires the application's mechanisms, a [Config] and a prometheus.Registerer. If a
// *security.CPULimiter is provided, the IP addresses that it throttles get a stricter limit on
// authentication attempts.
var Module = fx.Module("sasl", fx.Provide(
	fx.Annotate(
		func(p params) (*Sasl, error) {
			var opts []Option
			if p.Limiter != nil {
				opts = append(opts, WithThrottledAddresses(p.Limiter.Suspects))
			}
			return New(p.Config, p.Mechanisms, p.Audit, p.Metrics, opts...)
		},
		fx.As(fx.Self()), fx.As(new(server.Logins)),
	),
	// choice.Tell declares the mechanisms' names as the valid values of three configuration keys.
	func(p params) choice.Out {
		return choice.Tell(namesOf(p.Mechanisms), "sasl.mechanisms", "mechanisms", "listeners.NAME.mechanisms")
	},
))
