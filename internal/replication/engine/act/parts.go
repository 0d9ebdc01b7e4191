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

// This file builds the components of a run and connects them. Run.start calls newParts once.

const (
	// comparisonRetries is how long a comparison of records or keys retries a failing partition. It is long, because a
	// comparison that gives up has to start over.
	comparisonRetries = 30 * time.Second
	// defaultCompareRate is the default of Options.CompareRate, in bytes per second.
	defaultCompareRate = 2 << 20
)

// parts are the components of a run, which exist once it has started.
type parts struct {
	preparer *preparer        // creates topics on the target, and keeps a job for each partition
	pool     *copier.Pool     // copies records
	keys     *keys.Comparer   // looks for tombstones that compaction has removed before they were copied
	auditor  *audit.Auditor   // compares the records of mirrors with the source's
	guard    *tailguard.Guard // holds back changes that may come from a restored backup
	commits  *commits.Copier  // copies the groups' offsets
	mirrors  mirrorKeeper     // keeps the leader epochs and log start offsets of mirrors up to date
	access   *accessCopier    // adds ACLs and quotas
	settings *settingsSync    // keeps configs and access equal to the source's
	recorder recorder         // stores the results of each review
}

// newParts builds the components. The state topic must exist already. producer is the producer ID for the translated
// partitions whose copy begins in this run.
func newParts(u *setup, pool *copier.Pool, producer int64) (parts, error) {
	keySource, keyTarget, err := comparisonClients(u.pair)
	if err != nil {
		return parts{}, err
	}
	auditSource, auditTarget, err := comparisonClients(u.pair)
	if err != nil {
		return parts{}, err
	}
	// The audit reads both sides in the background. Its clients are paced, which limits the bytes that they read per
	// second, so that it does not slow down the copy.
	copyRate := cmp.Or(u.Rate, math.MaxInt64) // a rate of zero is no limit
	compareRate := cmp.Or(u.CompareRate, min(defaultCompareRate, copyRate/2))
	paced := observe.Comparer{Source: auditSource.RateLimited(compareRate), Target: auditTarget.RateLimited(compareRate)}
	// guardTimeout is how long the guard holds back changes while it cannot check some partition for a lost tail.
	var guardTimeout time.Duration
	if u.isReplica() {
		// A replica compares the settings every intervalsPerComparison intervals. The timeout is one interval shorter,
		// so it has passed by the next comparison, which then makes the change. In any other run the timeout is zero,
		// so only a loss that the guard has found holds back a change.
		guardTimeout = (intervalsPerComparison - 1) * u.Interval
	}
	guard := tailguard.New(pool, guardTimeout)
	return parts{
		preparer: newPreparer(u, producer),
		pool:     pool,
		keys:     keys.New(observe.Comparer{Source: keySource, Target: keyTarget}, u.pair.StateLog, u.Following),
		auditor:  audit.New(paced.AdvancePass),
		guard:    guard,
		commits:  commits.New(u.pair, u.observer, guard, u.findings, u.RemovesCommits),
		mirrors:  mirrorKeeper{u},
		access:   &accessCopier{setup: u, guard: guard},
		settings: &settingsSync{setup: u, guard: guard, refused: map[observe.Config]error{}},
		recorder: recorder{u},
	}, nil
}

// comparisonClients returns new clients of both sides, so that a background comparison shares no connection with the
// workers.
func comparisonClients(p *pair.Pair) (source, target *cluster.Cluster, err error) {
	source, target, err = p.CloneBoth()
	if err != nil {
		return nil, nil, err
	}
	return source.WithRetryLimit(comparisonRetries), target.WithRetryLimit(comparisonRetries), nil
}
