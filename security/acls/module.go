package acls

import (
	"context"

	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/authorizer"
)

// Candidate adds the authorizer "acls" to those that the configuration can
// select. The authorizer loads its ACLs from the backend at startup.
var Candidate = fx.Module("acls", fx.Provide(func(c authorizer.Config, b backend.Backend, log *zap.Logger, lifecycle fx.Lifecycle) authorizer.Out {
	return authorizer.Out{Candidate: authorizer.Candidate{Name: "acls", Make: func() (security.Authorizer, error) {
		list := New(b, Config{AllowIfNone: c.AllowIfNoACL, Max: c.MaxACLs})
		// The reloader picks up ACL changes that are made through other gateways.
		list.reloader.Log = log.Named("authorization")
		lifecycle.Append(fx.StartStopHook(func(ctx context.Context) error {
			if err := list.Load(ctx); err != nil {
				return err
			}
			if list.Len() == 0 && len(c.SuperUsers) == 0 && !c.AllowIfNoACL {
				log.Named("authorization").Warn("all operations are denied: there are no ACLs and no super user to create them; " +
					"add one to authorization.super_users")
			}
			return nil
		}, list.Close))
		return list, nil
	}}}
}))
