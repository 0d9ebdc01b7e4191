package console

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/internal/health/problem"
)

func TestOverviewOfAHealthyGateway(t *testing.T) {
	t.Parallel()
	page := words(pageOf(t, demoSources(t), "/console/"))
	require.Contains(t, page, "No problems.")
	require.Regexp(t, `\d+ KiB/s in, [\d,]+ records/s \d+ KiB/s out, [\d,]+ records/s [\d,]+ requests/s 311 GiB free of 480 GiB`, page)
	require.Regexp(t, `Bytes out clickstream .* orders .* payments .* shipments .* customers `, page)
	require.Regexp(t, `Lag Age nightly-export No members 379,920 \w+ analytics Stable [\d,]+ \w+ billing Stable \d+ \w+ Stable: 3 , Preparing rebalance: 1 , No members: 1 Addresses`, page)
}

type fixedCounts []dispatch.Count

func (c fixedCounts) Counts() []dispatch.Count { return c }

// After a burst, the latest interval has no requests, but the minute that the other rates cover has.
func TestOverviewHasOneRateOfRequests(t *testing.T) {
	t.Parallel()
	s, at := demoSources(t), demoNow
	counts := fixedCounts{{Key: 0, Name: "Produce"}, {Key: 1, Name: "Fetch"}}
	s.Mix = console.NewMix(counts, func() time.Time { return at })
	counts[0].Requests, counts[1].Requests = 228, 12
	for range 2 {
		at = at.Add(console.SampleEvery)
		s.Mix.Sample()
	}
	require.Equal(t, []string{"24.0"}, matches(`(\S+) requests`, words(pageOf(t, s, "/console/"))))
}

func TestOverviewNamesTheRegistryAndDevelopmentMode(t *testing.T) {
	t.Parallel()
	page := words(run(t).page(t, ""))
	require.Contains(t, page, "Schema registry off")
	require.NotContains(t, page, "Development mode")

	var builtin string
	page = words(run(t, gatewaytest.Dev(), gatewaytest.Registry(&builtin)).page(t, ""))
	require.Contains(t, page, "Schema registry "+builtin+" (built in)")
	require.Contains(t, page, "Development mode is on.")

	other, schemas := withOrderSchema(t)
	require.Contains(t, words(run(t, schemas).page(t, "")), "Schema registry "+other.URL()+" (used by the console)")
}

// hanging is a store that knows its problems, and nothing else.
type hanging struct{ *demoStore }

func (hanging) AllTopics(ctx context.Context) ([]backend.Topic, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestOverviewShowsProblems(t *testing.T) {
	t.Parallel()
	s, store := demoSources(t), demoData(t)
	store.problems = []problem.Problem{{
		Cause:      problem.Cause{Kind: problem.DiskFull, Message: "takes no records <b>", Remedy: "free disk space"},
		Partitions: []problem.Partition{{Topic: "orders", Index: 3}}, Since: demoNow.Add(-5 * time.Minute),
	}}
	synctest.Test(t, func(t *testing.T) {
		for _, hangs := range []bool{false, true} {
			if s.Store = store; hangs {
				s.Store = hanging{store}
			}
			page := pageOf(t, s, "/console/")
			require.Regexp(t, `1 problem orders/3 ?: takes no records .*Since 2026-03-09 14:25:00 UTC \(5 minutes ago\) ?\. Remedy: free disk space`, words(page))
			require.NotContains(t, page, "<b>")
			require.NotContains(t, page, "No problems")
			require.NotContains(t, page, "No group lags")
		}
	})
}

func TestTopicPagesNameARefusedPartition(t *testing.T) {
	t.Parallel()
	s, store := demoSources(t), demoData(t)
	store.problems = []problem.Problem{{
		Cause:      problem.Cause{Kind: problem.RefusedByStorage, Message: "is not served"},
		Partitions: []problem.Partition{{Topic: "orders", Index: 3}},
	}}
	s.Store = store
	require.Regexp(t, `orders A partition is not served \d+ unknown`, words(pageOf(t, s, "/console/topics")))
	require.Regexp(t, `A partition of this topic is not served.* unknown stored`, words(pageOf(t, s, "/console/topic?name=orders")))
}

func TestOverviewDuringARollingUpgrade(t *testing.T) {
	t.Parallel()
	s, store := demoSources(t), demoData(t)
	store.problems = []problem.Problem{{Cause: problem.Cause{Kind: problem.Unknown, Message: "runs an earlier release"}, Gateway: 3}}
	s.Store = store
	page := words(pageOf(t, s, "/console/"))
	require.Contains(t, page, "Not checked: gateway 3 runs an earlier release.")
	require.NotContains(t, page, "1 problem")
	require.NotContains(t, page, "No problems")
}

type listedTransactions struct {
	transaction.Describer
	all []transaction.Description
}

func (l listedTransactions) List(context.Context) ([]transaction.Description, transaction.Code) {
	return l.all, transaction.None
}

func TestOverviewPointsOutALongTransaction(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	all := []transaction.Description{
		{ID: "done", State: transaction.CompleteCommit, Started: demoNow.Add(-2 * time.Hour)},
		{ID: "brief", State: transaction.Ongoing, Started: demoNow.Add(-time.Second)},
		{ID: "stuck", State: transaction.Ongoing, Started: demoNow.Add(-time.Hour)},
	}
	s.Transactions.Coordinator = listedTransactions{all: all[:2]}
	require.Regexp(t, `No problems.* 1 open transaction `, words(pageOf(t, s, "/console/")))
	s.Transactions.Coordinator = listedTransactions{all: all}
	page := words(pageOf(t, s, "/console/"))
	require.Regexp(t, `The transaction of stuck has been open since .* 2 open transactions `, page)
	require.NotContains(t, page, "No problems")
}
