package act

import (
	"cmp"
	"math"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/audit"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/commits"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/keys"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/tailguard"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

const (
	// comparisonRetries is how long a comparison waits for its partition. It is long, because the next one starts over.
	comparisonRetries = 30 * time.Second
	// defaultCompareRate is the default of Options.CompareRate.
	defaultCompareRate = 2 << 20
)

// parts are the components of a run, which exist once it has started.
type parts struct {
	preparer *preparer
	pool     *copier.Pool
	keys     *keys.Comparer
	auditor  *audit.Auditor
	guard    *tailguard.Guard
	commits  *commits.Copier
	mirrors  mirrorKeeper
	access   *accessCopier
	settings *settingsSync
	recorder recorder
}

// newParts must be called after the state topic has been created. The producer ID is for the partitions that begin in this run.
func newParts(u *setup, pool *copier.Pool, producer int64) (parts, error) {
	keySource, keyTarget, err := comparisonClients(u.pair)
	if err != nil {
		return parts{}, err
	}
	auditSource, auditTarget, err := comparisonClients(u.pair)
	if err != nil {
		return parts{}, err
	}
	copyRate := cmp.Or(u.Rate, math.MaxInt64)
	compareRate := cmp.Or(u.CompareRate, min(defaultCompareRate, copyRate/2))
	paced := observe.Comparer{Source: auditSource.Paced(compareRate), Target: auditTarget.Paced(compareRate)}
	var guardTimeout time.Duration
	if u.replicates() {
		guardTimeout = (settingsEvery - 1) * u.Interval // it ends before the next comparison
	}
	guard := tailguard.New(pool, guardTimeout)
	return parts{
		preparer: newPreparer(u, producer),
		pool:     pool,
		keys:     keys.New(observe.Comparer{Source: keySource, Target: keyTarget}, u.pair.Log, u.Follow),
		auditor:  audit.New(paced.Advance),
		guard:    guard,
		commits:  commits.New(u.pair, u.observer, guard, u.findings, u.Removes),
		mirrors:  mirrorKeeper{u},
		access:   &accessCopier{setup: u, guard: guard},
		settings: &settingsSync{setup: u, guard: guard, refused: map[observe.Config]error{}},
		recorder: recorder{u},
	}, nil
}

func comparisonClients(p *pair.Pair) (source, target *cluster.Cluster, err error) {
	source, target, err = p.CloneBoth()
	if err != nil {
		return nil, nil, err
	}
	return source.Within(comparisonRetries), target.Within(comparisonRetries), nil
}
