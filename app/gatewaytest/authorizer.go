package gatewaytest

import (
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/authorizer"
)

// Authorizer makes the gateway use a as its authorizer.
func Authorizer(a security.Authorizer) fx.Option {
	const name = "gatewaytest"
	// A module offers an authorizer as a named candidate, and the configuration selects it by name.
	candidate := authorizer.Candidate{Name: name, Make: func() (security.Authorizer, error) { return a, nil }}
	return newOption(func(s *setup) {
		s.config.Authorization.Authorizer = name
		s.modules = append(s.modules, fx.Provide(func() authorizer.Out { return authorizer.Out{Candidate: candidate} }))
	})
}

// ACLs enables the ACL authorizer. Unauthenticated clients are super users, so that a test can use
// an unauthenticated client to create the ACLs.
func ACLs() fx.Option {
	return Config(func(c *app.Config) {
		c.Authorization.Authorizer, c.Authorization.SuperUsers = "acls", []string{security.Anonymous.String()}
	})
}
