package plain

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/security/scram"
)

// Out adds a password source, a [Candidate], to those that sasl.plain.passwords can select.
type Out struct {
	fx.Out
	Candidate Candidate `group:"gateway.passwords"`
}

type params struct {
	fx.In
	Config     Config           `optional:"true"`
	Candidates []Candidate      `group:"gateway.passwords"`
	Scram      *scram.Passwords `optional:"true"`
}

// Module adds PLAIN to the mechanisms that sasl.mechanisms can select, with the
// password source that its [Config] names. The source "scram" is available if
// scram.Module is included.
var Module = fx.Module("plain", fx.Provide(
	func(p params) (sasl.Out, error) {
		if p.Config.Passwords == "" {
			p.Config = DefaultConfig()
		}
		m, err := Choose(p.Config.Passwords, p.candidates())
		return sasl.Out{Mechanism: m}, err
	},
	// key.Tell lists the values that sasl.plain.passwords accepts, for validating the configuration.
	func(p params) choice.Out { return key.Tell(p.candidates()) },
))

// candidates returns the password sources that other modules have registered,
// plus "scram" if scram.Module is included.
func (p params) candidates() []Candidate {
	if p.Scram == nil {
		return p.Candidates
	}
	// Limiting the capacity makes append copy the slice, which belongs to fx.
	return append(p.Candidates[:len(p.Candidates):len(p.Candidates)], Candidate{
		Name: Scram, Make: func() (Passwords, error) { return Checked(p.Scram), nil },
	})
}
