package console

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/http"
	"runtime/debug"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/exposure"
	"github.com/iggykafka/gateway/admin/internal/userclient"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/groups/offsetsview"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/program/devmode"
	"github.com/iggykafka/gateway/internal/program/release"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/requests/faults"
	"github.com/iggykafka/gateway/internal/requests/inprocess"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
	"github.com/iggykafka/gateway/internal/schemas/registryaddress"
	"github.com/iggykafka/gateway/internal/topics/traffic"
	"github.com/iggykafka/gateway/internal/util/tasks"
	"github.com/iggykafka/gateway/security/authorizer"
	"github.com/iggykafka/gateway/security/quotas"
)

// Module provides the pages, and redirects / to them. It needs the backend, the
// coordinator, the topic config catalog, the node, the dispatch table, the
// dispatcher and the gateway's *prometheus.Registry.
var Module = fx.Module("console", fx.Provide(
	func(pages *Console) admin.Out {
		return admin.Out{Route: admin.Route{Pattern: "GET " + Root, Handler: pages, Audience: admin.Users}}
	},
	func(pages *Console) admin.Out {
		return admin.Out{Route: admin.Route{Pattern: "POST " + Root, Handler: pages, Audience: admin.Users}}
	},
	func() admin.Out {
		return admin.Out{Route: admin.Route{Pattern: "GET /{$}", Handler: http.RedirectHandler(Root, http.StatusFound), Audience: admin.Users}}
	},
	func(
		lc fx.Lifecycle, b backend.Backend, g coordinator.Coordinator, c *topicconfig.Catalog, n *settings.Node,
		t *dispatch.Table, d *dispatch.Dispatcher, s secured, opt optional,
	) (*Console, error) {
		registry, err := openRegistry(s.Admin, opt.Registry)
		if err != nil {
			return nil, err
		} else if registry != nil {
			lc.Append(fx.StopHook(registry.Close))
		}
		m, sampler := NewMix(d, nil), tasks.New()
		lc.Append(fx.StartStopHook(func() { sampler.Go(m.Run) }, sampler.Stop))
		sources := Sources{
			Store: offsetsview.Stored(b), Groups: g, Shares: opt.Shares, Catalog: c, Node: n, APIs: t.Specs(), Mix: m, Security: s.security(), Version: version(),
			Transactions: Transactions{Coordinator: opt.Transactions, Topics: b}, Sensitive: s.sensitive(t), Traffic: opt.Traffic, Log: opt.Log,
			Actions: s.actions(lc, t, d, scaleout.RolesOf(b), opt),
		}
		p := parts{registry: registry, replicas: opt.Replica, problems: problem.Of(b), dev: s.Dev.On, faults: opt.Faults, groupSettings: opt.GroupSettings, ages: opt.Ages}
		p.protected = func(t backend.Topic) bool { return store.IsProtected(b, t) }
		p.registries = registryAddresses{builtin: opt.RegistryURL, configured: s.Admin.SchemaRegistry.URL}
		if r, fetch := scaleout.RolesOf(b), sources.Sensitive.Fetch; r != nil && opt.Peers != nil && fetch != nil {
			p.leaders = browse.NewLeaders(r, opt.Peers, fetch, viewer.Policy{Authorizer: s.Authorizer, Audit: s.Audit})
		}
		if r := scaleout.RolesOf(b); r != nil && opt.Peers != nil && s.Listener != nil {
			adminURL.Handle(opt.Peers, func(context.Context, struct{}) (string, error) { return s.Listener.URL(), nil })
			remoteFailedQueues.Handle(opt.Peers, func(ctx context.Context, _ struct{}) (failedQueues, error) {
				return findFailedQueues(ctx, opt.Shares), nil
			})
			p.peers = &scaleout.Router{Roles: r, Peers: opt.Peers, Timeout: peerTimeout}
		}
		return newConsole(sources, p), nil
	},
))

type optional struct {
	fx.In
	Transactions  transaction.Coordinator     `optional:"true"`
	Shares        coordinator.SharePartitions `optional:"true"`
	GroupSettings coordinator.GroupSettings   `optional:"true"`
	Traffic       *traffic.Meter              `optional:"true"`
	Ages          *lag.Ages                   `optional:"true"`
	Budget        *guard.Budget               `optional:"true"`
	Peers         *peer.Node                  `optional:"true"`
	Registry      *schemas.Local              `optional:"true"`
	RegistryURL   registryaddress.Source      `optional:"true"`
	Replica       replicastatus.Reporter      `optional:"true"`
	Faults        *faults.Rules               `optional:"true"`
	Log           *zap.Logger                 `optional:"true"`
}

// secured holds the security components, all of which are optional.
type secured struct {
	fx.In
	Authorization authorizer.Config `optional:"true"`
	Quotas        quotas.Config     `optional:"true"`
	Metrics       *prometheus.Registry
	Exposure      exposure.In

	Admin      admin.Config              `optional:"true"`
	Dev        devmode.Mode              `optional:"true"`
	Listener   *admin.Listener           `optional:"true"`
	Authorizer security.Authorizer       `optional:"true"`
	Audit      security.Audit            `optional:"true"`
	ACLs       security.ACLs             `optional:"true"`
	Users      security.ScramCredentials `optional:"true"`
	QuotaList  security.QuotaList        `optional:"true"`
}

func (s secured) policy() policy {
	var address func() net.Addr
	if s.Listener != nil {
		address = s.Listener.Addr
	}
	return policy{setting: s.Admin.SensitivePages, actions: s.Admin.Actions, Facts: s.Exposure.Facts(address, s.Admin.BasicAuth)}
}

// actions returns the console's actions. With several active gateways, it also makes this gateway serve the requests
// that other consoles forward, even if its own actions are off.
func (s secured) actions(lc fx.Lifecycle, t *dispatch.Table, d *dispatch.Dispatcher, r scaleout.Roles, opt optional) Actions {
	if opt.Budget == nil {
		return Actions{}
	}
	log := cmp.Or(opt.Log, zap.NewNop()).Named("console")
	client, off := userclient.New(inprocess.New(d, opt.Budget), t.Specs(), log), s.policy().reasonsAgainstActions
	if r != nil && opt.Peers != nil {
		client.Join(r, opt.Peers)
	}
	lc.Append(fx.StartHook(func() {
		if reasons := off(); s.Admin.Actions && s.Admin.Listen != "" && len(reasons) > 0 {
			log.Warn("the console stays read-only, because admin.actions needs admin.basic_auth here", zap.Strings("reasons", reasons))
		}
	}))
	return Actions{Off: off, Client: userclient.AuditResets(client, s.Audit)}
}

func (s secured) sensitive(t *dispatch.Table) Sensitive {
	defaults := security.QuotaValues{
		security.ProducedBytes.String():    float64(s.Quotas.ProducerByteRate),
		security.FetchedBytes.String():     float64(s.Quotas.ConsumerByteRate),
		security.RequestTime.String():      s.Quotas.RequestPercentage,
		security.PartitionChanges.String(): s.Quotas.ControllerMutationRate,
		security.ConnectionRateQuota:       s.Quotas.ConnectionCreationRate,
	}
	maps.DeleteFunc(defaults, func(_ string, value float64) bool { return value == 0 })
	return Sensitive{
		Off: s.policy().reasons, Fetch: t.Handler(kmsg.Fetch.Int16()), FetchPlugins: t.Chain(kmsg.Fetch.Int16()),
		ACLs: s.ACLs, SuperUsers: s.Authorization.SuperUsers, AllowIfNoACL: s.Authorization.AllowIfNoACL,
		Users: s.Users, Quotas: s.QuotaList, DefaultQuotas: defaults,
	}
}

func (s secured) security() Security {
	out := Security{Metrics: s.Metrics}
	if s.Authorization.Authorizer != authorizer.None {
		out.Authorizer = s.Authorization.Authorizer
	}
	if out.Authorizer == "" && s.Authorizer != nil { // a module provides it without a name
		out.Authorizer = "custom"
	}
	if s.Quotas.Keeper != quotas.None {
		out.Quotas = s.Quotas.Keeper
	}
	return out
}

// version returns the gateway's version.
func version() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	return release.Version(info)
}
