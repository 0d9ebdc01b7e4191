package console

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// This file has the parts of the overview that show what clients do. They cover only the topics,
// groups and transactions that the user may describe.

const (
	// shownRanks is how many of the busiest topics and of the most lagging groups are listed.
	shownRanks = 5
	// lagTimeout limits the search for lagging groups. It exceeds peerTimeout, so that there is still time to sum up
	// the known lag after a partition's leader has failed to respond.
	lagTimeout = peerTimeout + time.Second/2
	// longTransaction is the age from which the overview points out an open transaction.
	longTransaction = time.Minute
)

// throughput is the traffic of all topics, and the topics with the most bytes.
type throughput struct {
	trafficNote
	Total   traffic.Rates
	Busiest []*topicRow
	Sort    sorting
}

func (op overviewPages) throughput(r *http.Request, report *traffic.Report, topics []backend.Topic) (t throughput) {
	if report == nil {
		return t
	}
	t.trafficNote = op.deployment.trafficNote(report)
	for i := range topics {
		if rates := report.Rates(topics[i].ID); rates != (traffic.Rates{}) {
			t.Total.RecordsIn, t.Total.BytesIn = t.Total.RecordsIn+rates.RecordsIn, t.Total.BytesIn+rates.BytesIn
			t.Total.RecordsOut, t.Total.BytesOut = t.Total.RecordsOut+rates.RecordsOut, t.Total.BytesOut+rates.BytesOut
			t.Busiest = append(t.Busiest, &topicRow{Topic: &topics[i], Rates: rates, hideConfig: true})
		}
	}
	t.Busiest = largest(t.Busiest, func(t *topicRow) float64 { return t.BytesIn + t.BytesOut })
	t.Sort = topicColumns.sortAll(r, sortable{section: "busiest", initial: "-bytes_in"}, t.Busiest)
	return t
}

// largest returns the rows with the largest values, without those whose value is zero.
func largest[Row any, Value int64 | float64](rows []Row, value func(Row) Value) []Row {
	rows = slices.DeleteFunc(rows, func(r Row) bool { return value(r) == 0 })
	slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(value(b), value(a)) })
	return rows[:min(len(rows), shownRanks)]
}

// lagging are the groups with the largest lag.
type lagging struct {
	Groups []groupRow
	Sort   sorting
	// Complete is false if some lag is unknown.
	Complete bool
}

func (op overviewPages) lagging(ctx context.Context, r *http.Request, groups []coordinator.Listing) (l lagging) {
	ctx, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()
	rows := groupRows(groups)
	l.Complete = op.groups.loadLags(ctx, rows, true) == nil && !slices.ContainsFunc(rows, func(g groupRow) bool { return g.Lag.Left > 0 })
	l.Groups = largest(rows, func(g groupRow) int64 { return g.Lag.Sum })
	_ = op.groups.loadAges(ctx, l.Groups, true) // after an error, the ages show as unknown
	l.Sort = groupColumns.sortAll(r, sortable{section: "lagging", initial: "-lag"}, l.Groups)
	return l
}

// openTransactions counts the open transactions.
type openTransactions struct {
	Count int
	// Long is the oldest one, if it has been open for longTransaction.
	Long *transaction.Description
}

// openTransactions returns nil if they are not known.
func (op overviewPages) openTransactions(ctx context.Context) *openTransactions {
	if op.transactions == nil {
		return nil
	}
	all, code := op.transactions.List(ctx)
	if code != transaction.None {
		return nil
	}
	open, oldest := new(openTransactions), op.now().Add(-longTransaction)
	for _, d := range all {
		if d.State.Open() && viewer.May(ctx, describe, transactionalID(d)) {
			open.Count++
			if !d.Started.IsZero() && d.Started.Before(oldest) {
				open.Long, oldest = &d, d.Started
			}
		}
	}
	return open
}

func transactionalID(d transaction.Description) security.Resource {
	return security.Resource{Type: kmsg.ACLResourceTypeTransactionalId, Name: d.ID}
}
