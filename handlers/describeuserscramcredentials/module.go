package describeuserscramcredentials

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

type params struct {
	fx.In
	Users  security.ScramCredentials `optional:"true"`
	Policy mirror.CredentialPolicy   `optional:"true"`
	Visits *mirror.Visits            `optional:"true"`
	Audit  security.Audit            `optional:"true"`
}

// Module adds the handler to the gateway.
var Module = fx.Provide(func(p params) handler.Out {
	audit, _ := p.Audit.(exportAudit)
	return handler.Out{Handler: describer{p.Users, exporter{p.Policy, audit, p.Visits}}.handler()}
})
