package gatewaytest_test

import (
	"context"
	"math"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"

	adminlistener "github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/assignor"
	"github.com/iggykafka/gateway/coordinator/chosen"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	chosenbackend "github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/core/sasl"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/security/authorizer"
	"github.com/iggykafka/gateway/security/plain"
	"github.com/iggykafka/gateway/security/quotas"
	"github.com/iggykafka/gateway/security/securitytest"
	"github.com/iggykafka/gateway/security/users"
)

// This file has the parts that a user would write for the rows of TestDocumentedCompositions.

func addTokens() handler.Out {
	describe := func(context.Context, handler.Call, *kmsg.DescribeDelegationTokenRequest) (*kmsg.DescribeDelegationTokenResponse, error) {
		return &kmsg.DescribeDelegationTokenResponse{ErrorCode: kerr.DelegationTokenAuthDisabled.Code}, nil
	}
	return handler.Out{Handler: handler.For(1, 3, handler.CloseConnection, describe)}
}

// listOnly returns a handler of ListGroups that lists one group.
func listOnly(group string) handler.Handler {
	list := func(context.Context, handler.Call, *kmsg.ListGroupsRequest) (*kmsg.ListGroupsResponse, error) {
		return &kmsg.ListGroupsResponse{Groups: []kmsg.ListGroupsResponseGroup{{Group: group}}}, nil
	}
	return handler.For(0, 5, handler.CloseConnection, list)
}

func ownListGroups(handler.Handler) handler.Handler { return listOnly("replaced") }

func replaceListGroups(coordinator.Coordinator) handler.Replacement {
	return handler.Replacement{Handler: listOnly("replaced")}
}

type listSettings struct {
	Group string `config:"group"`
}

var configuredListGroups = fx.Module("mine",
	pluginconfig.Section("mine", listSettings{Group: "default"}),
	fx.Provide(func(s listSettings) handler.Replacement { return handler.Replacement{Handler: listOnly(s.Group)} }),
)

var addGroup = plugin.Around(func(
	ctx context.Context, _ handler.Call, _ *kmsg.ListGroupsRequest, next plugin.Next[*kmsg.ListGroupsResponse],
) (*kmsg.ListGroupsResponse, error) {
	resp, err := next(ctx)
	if err == nil {
		resp.Groups = append(resp.Groups, kmsg.ListGroupsResponseGroup{Group: "added"})
	}
	return resp, err
})

var rejectRecords = plugin.Filter{
	Topics: []string{"orders"},
	Produce: func(context.Context, handler.Call, *plugin.Record) error {
		return plugin.Reject("no record is welcome")
	},
}

var helloPage = adminlistener.Out{Route: adminlistener.Route{
	Pattern: "GET /hello",
	Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}),
}}

func withoutDelay() coordinator.Config {
	cfg := coordinator.DefaultConfig()
	cfg.InitialRebalanceDelay = 0
	return cfg
}

func startDurable(t *testing.T) *durable.Coordinator {
	c := durable.New(withoutDelay(), new(coordinatortest.Ledger), zap.NewNop())
	require.NoError(t, c.Start(t.Context()))
	t.Cleanup(func() { require.NoError(t, c.Stop(context.Background())) })
	return c
}

func fakeWithGroup() *coordinatortest.Fake {
	return &coordinatortest.Fake{ListFunc: func(context.Context, coordinator.Filter) []coordinator.Listing {
		return []coordinator.Listing{{Group: "scripted", State: coordinator.Stable}}
	}}
}

// coordinatorParams are the arguments that coordinator/README.md promises to a constructor.
type coordinatorParams struct {
	fx.In
	Config    coordinator.Config
	Ledger    coordinator.Ledger
	Settings  coordinator.GroupSettings
	Promotion coordinator.Promotion
	Lifecycle fx.Lifecycle
}

// ownCoordinator builds on the durable coordinator by embedding it.
func ownCoordinator(p coordinatorParams) coordinator.Coordinator {
	c := struct{ *durable.Coordinator }{durable.New(p.Config, p.Ledger, zap.NewNop())}
	p.Lifecycle.Append(fx.StartStopHook(c.Start, c.Stop))
	return c
}

func ownCandidate(p coordinatorParams) chosen.Out {
	create := func() coordinator.Coordinator { return ownCoordinator(p) }
	return chosen.Out{Candidate: chosen.Candidate{Name: "mine", Make: create}}
}

func renamingCoordinator(next coordinator.Coordinator) coordinator.Coordinator { return renaming{next} }

type ownAssignor struct{ assignor.Range }

func (ownAssignor) Name() string { return "mine" }

func ownTransactions(transaction.Coordinator) transaction.Coordinator { return fixedProducer{} }

func scratchBackend(p embedded.Params) chosenbackend.Out {
	open := func() (backend.Backend, error) { return embedded.ProvideInMemory(p), nil }
	return chosenbackend.Out{Candidate: chosenbackend.Candidate{Name: "scratch", Make: open}}
}

// refusing is a backend decorator that takes every topic for an existing one.
type refusing struct{ backend.Backend }

func refusingBackend(next backend.Backend) backend.Backend { return refusing{next} }

func (refusing) CreateTopic(context.Context, backend.NewTopic) (backend.Topic, error) {
	return backend.Topic{}, backend.ErrTopicExists
}

func authorizedBy(name string) fx.Option {
	return gatewaytest.Config(func(c *app.Config) { c.Authorization.Authorizer = name })
}

type denyAll struct{}

func (denyAll) Authorize(context.Context, security.Requester, kmsg.ACLOperation, security.Resource) bool {
	return false
}

func (denyAll) AuthorizeAny(context.Context, security.Requester, kmsg.ACLOperation, kmsg.ACLResourceType) bool {
	return false
}

var ownAuthorizer = authorizer.Out{Candidate: authorizer.Candidate{
	Name: "mine",
	Make: func() (security.Authorizer, error) { return denyAll{}, nil },
}}

// saslListener makes the first listener require a SASL mechanism.
func saslListener(mechanism string) fx.Option {
	return gatewaytest.Config(func(c *app.Config) {
		c.Server.Protocol = "SASL_PLAINTEXT"
		c.SASL.Logins.Mechanisms = []string{mechanism}
	})
}

// namePasswords accepts a password that equals the user's name.
type namePasswords struct{}

func (namePasswords) Verify(_ context.Context, _ security.Requester, user, password string) error {
	if password != user {
		return plain.ErrWrong
	}
	return nil
}

var ownPasswords = plain.Out{Candidate: plain.Candidate{
	Name: "mine",
	Make: func() (plain.Passwords, error) { return namePasswords{}, nil },
}}

func passwordsFrom(name string) fx.Option {
	return gatewaytest.Config(func(c *app.Config) { c.SASL.Plain.Passwords = name })
}

// renamedMechanism is PLAIN under another name.
type renamedMechanism struct{ sasl.Mechanism }

func (renamedMechanism) Name() string { return "MINE" }

var ownMechanism = sasl.Out{Mechanism: renamedMechanism{plain.New(namePasswords{})}}

const fixedThrottle = 7 * time.Millisecond

// throttleAll is a quota manager that throttles every request.
type throttleAll struct{}

func (throttleAll) Use(security.Requester, security.QuotaKind, float64) time.Duration {
	return fixedThrottle
}

func (throttleAll) TryUse(security.Requester, security.QuotaKind, float64) time.Duration { return 0 }
func (throttleAll) Most(security.Requester, security.QuotaKind) float64                  { return math.Inf(1) }
func (throttleAll) ConnectionRate(string) float64                                        { return 0 }

var ownQuotas = quotas.Out{Candidate: quotas.Candidate{
	Name: "mine",
	Make: func() (security.Quotas, error) { return throttleAll{}, nil },
}}

func ownUsers() users.Out {
	const sha256 = 1
	store := new(securitytest.Users)
	store.Fix("alice", sha256, securitytest.Credential(sha256, "alice", 4096))
	return users.Out{Credentials: store}
}
