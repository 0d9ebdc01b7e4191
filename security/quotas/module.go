package quotas

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/plugins/choice"
	"github.com/iggykafka/gateway/internal/plugins/wiring"
)

// Candidate is a quota manager that the setting quotas.keeper (Config.Keeper)
// can select. If the manager also implements security.QuotaList, kafka-configs
// can manage its quotas (DescribeClientQuotas and AlterClientQuotas).
type Candidate struct {
	Name string
	// Make creates the manager. It is called once, and only if this candidate is
	// selected, so fx lifecycle hooks belong inside it.
	Make func() (security.Quotas, error)
}

// Out registers a candidate.
type Out struct {
	fx.Out
	Candidate Candidate `group:"gateway.quotas"`
}

// Module provides the selected security.Quotas and its security.QuotaList;
// both are nil if quotas are disabled, and the QuotaList is nil if the manager
// does not implement it. The [Config] is optional. An unknown or ambiguous
// manager name fails the startup.
var Module = fx.Module("quotas", fx.Provide(provide, validValues))

// StoredCandidate registers the quota manager "stored", which keeps quotas in
// the backend.
var StoredCandidate = fx.Provide(func(p storedParams) Out {
	return Out{Candidate: Candidate{Name: Stored, Make: func() (security.Quotas, error) { return p.make() }}}
})

type storedParams struct {
	fx.In
	Config    Config `optional:"true"`
	Lifecycle fx.Lifecycle
	Backend   backend.Backend
	Metrics   prometheus.Registerer `optional:"true"`
	Log       *zap.Logger           `optional:"true"`
}

func (p storedParams) make() (*Quotas, error) {
	q := New(p.Backend, orDefault(p.Config))
	if p.Log != nil {
		// The reloader picks up quota changes that are made through other gateways.
		q.reloader.Log = p.Log.Named("quotas")
	}
	p.Lifecycle.Append(fx.StartStopHook(func(ctx context.Context) error { return q.Load(ctx) }, q.Close))
	if p.Metrics == nil {
		return q, nil
	}
	return q, p.Metrics.Register(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Namespace: "kafka_gateway", Name: "quota_accounts",
		Help: "Clients, or sets of clients that share a quota, whose usage is tracked. See quotas.max_accounts.",
	}, func() float64 { return float64(q.accounts.len()) }))
}

type params struct {
	fx.In
	Config     Config      `optional:"true"`
	Candidates []Candidate `group:"gateway.quotas"`
}

type results struct {
	fx.Out
	Quotas security.Quotas
	List   security.QuotaList
}

// orDefault returns c, or the defaults if c is the zero value.
func orDefault(c Config) Config {
	if c == (Config{}) {
		return DefaultConfig()
	}
	return c
}

// managers describes the configuration key that selects a candidate. Words lists the values
// that the key accepts besides the candidates' names.
var managers = choice.Key[Candidate]{
	Name: "quotas.keeper", Kind: "keepers", NameOf: func(c Candidate) string { return c.Name }, Words: []string{None},
	Group: wiring.Group{Name: "gateway.quotas", What: "added quota managers"},
}

// validValues lists the values that quotas.keeper accepts. managers.Tell packages them for the
// validation of the configuration.
func validValues(p params) choice.Out { return managers.Tell(p.Candidates) }

func provide(p params) (results, error) {
	c := orDefault(p.Config)
	if err := c.Validate(); err != nil {
		return results{}, err
	}
	// choice.Make creates the candidate with the configured name. It returns nil for "none".
	selected, err := choice.Make(managers, c.Keeper, p.Candidates, "quota manager", func(c Candidate) (security.Quotas, error) { return c.Make() })
	if selected == nil {
		return results{}, err
	}
	list, _ := selected.(security.QuotaList)
	return results{Quotas: selected, List: list}, nil
}
