package scram

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
)

// Module adds SCRAM-SHA-256 and SCRAM-SHA-512 to the mechanisms that
// sasl.mechanisms can select. It requires security.ScramCredentials.
var Module = fx.Module("scram", fx.Provide(
	func(users security.ScramCredentials) sasl.Out {
		return sasl.Out{Mechanism: New(security.ScramSHA256, users)}
	},
	fx.Annotate(func(users security.ScramCredentials) sasl.Mechanism {
		return New(security.ScramSHA512, users)
	}, fx.ResultTags(`group:"gateway.mechanisms"`)),
	// The password checker for PLAIN. Its second parameter, a semaphore that limits CPU use, is optional.
	fx.Annotate(NewPasswords, fx.ParamTags("", `optional:"true"`)),
))
