package authorizer

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Out adds an authorizer to those that authorization.authorizer can select.
type Out struct {
	fx.Out
	Candidate Candidate `group:"gateway.authorizers"`
}

// Module provides the selected security.Authorizer and its security.ACLs;
// both are nil if authorization is disabled, and the ACLs are nil if the
// authorizer does not implement them. Module requires a [Config]. An unknown or
// ambiguous authorizer name fails the startup.
var Module = fx.Module("authorizer", fx.Provide(provide, validValues, credentialPolicy))

type params struct {
	fx.In
	Config     Config
	Candidates []Candidate       `group:"gateway.authorizers"`
	StateTopic mirror.StateTopic `optional:"true"`
}

type results struct {
	fx.Out
	Authorizer security.Authorizer
	ACLs       security.ACLs
}

// validValues lists the values that authorization.authorizer accepts. key.Tell packages them for
// the validation of the configuration.
func validValues(p params) choice.Out { return key.Tell(p.Candidates) }

// credentialPolicy lists the principals that may export the users' credentials, and the super users that an export
// names. A replica changes one of its own super users only if that is a super user here too. Without an authorizer,
// anyone can alter any user here, so the export then names no super users.
func credentialPolicy(c Config, selected security.Authorizer) mirror.CredentialPolicy {
	if selected == nil {
		c.SuperUsers = nil
	}
	return mirror.CredentialPolicy{Readers: c.CredentialReaders, SuperUsers: c.SuperUsers}
}

// provide creates the selected authorizer, and wraps it so that super users are allowed everything.
func provide(p params) (results, error) {
	superUsers, err := p.Config.superUsers()
	if err != nil {
		return results{}, err
	}
	// choice.Make creates the candidate with the configured name. It returns nil for "none".
	selected, err := choice.Make(key, p.Config.Authorizer, p.Candidates, "authorizer", func(c Candidate) (security.Authorizer, error) { return c.Make() })
	if selected == nil {
		return results{}, err
	}
	acls, _ := selected.(security.ACLs)
	if p.StateTopic != "" {
		selected = withReplicaState{security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: string(p.StateTopic)}, selected}
	}
	return results{Authorizer: withSuperUsers{superUsers, selected}, ACLs: acls}, nil
}
