package iggyusers

import (
	"cmp"
	"errors"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy"
	"github.com/iggykafka/gateway/security/authorizer"
	"github.com/iggykafka/gateway/security/iggypermissions"
	"github.com/iggykafka/gateway/security/plain"
)

// Candidate adds the value "iggy" to sasl.plain.passwords. With it, PLAIN
// passwords are checked against the Iggy server's users. The value "auto" also
// selects it if Iggy's permissions authorize the clients. Under any other
// authorizer, every Iggy user would get access that nobody has granted. The
// [Config] is optional.
var Candidate = fx.Module("iggyusers", fx.Provide(provide))

type params struct {
	fx.In
	Config        Config            `optional:"true"`
	Authorization authorizer.Config `optional:"true"`
	Log           *zap.Logger       `optional:"true"`
	Lifecycle     fx.Lifecycle
	Store         *iggy.Store `optional:"true"`
}

func provide(p params) plain.Out {
	return plain.Out{Candidate: plain.Candidate{
		Name: Name, Auto: p.Store != nil && p.Authorization.Authorizer == iggypermissions.Name,
		Make: func() (plain.Passwords, error) {
			if p.Store == nil {
				return nil, errors.New("this password source requires the Iggy backend; set storage.backend to iggy, or change this setting to scram")
			}
			if p.Config == (Config{}) {
				p.Config = DefaultConfig()
			}
			passwords := New(p.Store, p.Config)
			passwords.Log = cmp.Or(p.Log, passwords.Log).Named("sasl")
			p.Lifecycle.Append(fx.StopHook(passwords.Close))
			return passwords, nil
		},
	}}
}
