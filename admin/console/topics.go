package console

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// topicPages builds the list of topics, and the page of each.
type topicPages struct {
	store      Store
	catalog    *topicconfig.Catalog
	groups     groupReader
	deployment deployment
	subjects   subjectLinks
	menu       actionMenu
	showsNames func() bool    // of clients
	problems   problem.Lister // may be nil
}

// refusals returns, by topic, why the storage refuses partitions of this gateway. It reports their size as 0.
func (tp topicPages) refusals(ctx context.Context) map[string]string {
	if tp.problems == nil || !mayDescribeCluster(ctx) {
		return nil
	}
	causes := map[string]string{}
	for _, found := range tp.problems.Problems(ctx) {
		if found.Kind != problem.RefusedByStorage {
			continue
		}
		for _, p := range found.Partitions {
			causes[p.Topic] = found.Message
		}
	}
	return causes
}

type topicsPage struct {
	Name    string // the filter
	All     int    // topics before filtering
	Topics  []*topicRow
	Sort    sorting
	Pager   pager
	Actions []actionLink
	trafficNote
}

type topicRow struct {
	*backend.Topic
	Bytes   int64   // −1 if the topic was just deleted or has a Refusal, or the user may not see sizes
	Refusal string  // why a partition is not served, if the storage refuses one
	Share   float64 // of the largest topic on the page
	traffic.Rates
	// hideConfig is set if the user may not see the topic's configs, not even by their order.
	hideConfig bool
}

func (t *topicRow) Retention() string { return t.show(retention) }

func (t *topicRow) Cleanup() string { return t.show(cleanup) }

func (t *topicRow) show(format func(topicconfig.Config) string) string {
	if t.hideConfig {
		return "unknown"
	}
	return format(t.Config)
}

var topicColumns = columns[*topicRow]{
	"name":        by(func(t *topicRow) string { return t.Name }),
	"partitions":  by(func(t *topicRow) int32 { return t.Partitions }),
	"size":        by(func(t *topicRow) int64 { return t.Bytes }),
	"records_in":  by(func(t *topicRow) float64 { return t.RecordsIn }),
	"bytes_in":    by(func(t *topicRow) float64 { return t.BytesIn }),
	"records_out": by(func(t *topicRow) float64 { return t.RecordsOut }),
	"bytes_out":   by(func(t *topicRow) float64 { return t.BytesOut }),
	"cleanup":     by((*topicRow).Cleanup),
	"retention": func(a, b *topicRow) int {
		return cmp.Or(cmp.Compare(a.limit(a.Config.RetentionMs), b.limit(b.Config.RetentionMs)),
			cmp.Compare(a.limit(a.Config.RetentionBytes), b.limit(b.Config.RetentionBytes)))
	},
}

// limit returns a retention limit as a number that is largest if the limit does not apply.
func (t *topicRow) limit(value int64) int64 {
	if t.hideConfig || !t.Config.Delete || value < 0 {
		return math.MaxInt64
	}
	return value
}

func (tp topicPages) list(ctx context.Context, r *http.Request) (any, error) {
	all, err := visibleTopics(ctx, tp.store)
	if err != nil {
		return nil, err
	}
	p := topicsPage{Name: strings.TrimSpace(r.URL.Query().Get("name")), All: len(all), Actions: tp.menu.links(ctx, "topics", "")}
	var found []*topicRow
	refusals := tp.refusals(ctx)
	for i := range all {
		if contains(all[i].Name, p.Name) {
			found = append(found, &topicRow{
				Topic: &all[i], Refusal: refusals[all[i].Name], hideConfig: !viewer.May(ctx, describeConfigs, viewer.Topic(all[i].Name)),
			})
		}
	}
	if report := tp.deployment.askTraffic(ctx, uuid.Nil)(); report != nil {
		p.trafficNote = tp.deployment.trafficNote(report)
		for _, t := range found {
			t.Rates = report.Rates(t.ID)
		}
	}
	p.Sort = topicColumns.requested(r, sortable{page: "page", initial: "name"})
	p.Pager = paged(r, "topics", "page", len(found), pageSize)
	p.Topics, err = sortedPage(found, topicColumns, p.Sort, p.Pager, p.Sort.Column == "size", func(rows []*topicRow) error {
		return each(ctx, len(rows), func(ctx context.Context, i int) error { return tp.loadSize(ctx, rows[i]) })
	})
	setShares(len(p.Topics), func(i int) (int64, *float64) { return p.Topics[i].Bytes, &p.Topics[i].Share })
	return p, err
}

func (tp topicPages) loadSize(ctx context.Context, t *topicRow) error {
	sizes, err := tp.store.Sizes(ctx, t.ID)
	if gone(err) || !mayDescribeCluster(ctx) || t.Refusal != "" {
		t.Bytes = -1
		return nil
	}
	for _, n := range sizes {
		t.Bytes += n
	}
	return err
}

// contains is the name filter: a case-insensitive substring match.
func contains(name, part string) bool {
	return part == "" || strings.Contains(strings.ToLower(name), strings.ToLower(part))
}

// retention formats a topic's time and size retention.
func retention(c topicconfig.Config) string {
	if !c.Delete {
		return "unlimited"
	}
	var limits []string
	if c.RetentionMs >= 0 {
		limits = append(limits, days(time.Duration(min(c.RetentionMs, int64(1<<63-1)/int64(time.Millisecond)))*time.Millisecond))
	}
	if c.RetentionBytes >= 0 {
		limits = append(limits, size(c.RetentionBytes)+" per partition")
	}
	if limits == nil {
		return "unlimited"
	}
	return strings.Join(limits, ", ")
}

// days formats a duration in its largest whole unit: "7 days", "90 minutes".
func days(d time.Duration) string {
	for _, u := range []struct {
		of        time.Duration
		one, many string
	}{{24 * time.Hour, "day", "days"}, {time.Hour, "hour", "hours"}, {time.Minute, "minute", "minutes"}, {time.Second, "second", "seconds"}} {
		if d >= u.of && d%u.of == 0 {
			return plural(int64(d/u.of), u.one, u.many)
		}
	}
	return fmt.Sprintf("%d ms", d.Milliseconds())
}

func cleanup(c topicconfig.Config) string {
	switch {
	case c.Compact && c.Delete:
		return "compact, delete"
	case c.Compact:
		return "compact"
	}
	return "delete"
}

type topicPage struct {
	Name                  string
	ID                    string
	IggyStream, IggyTopic string // empty with other backends
	Partitions            int32
	Bytes                 int64
	Records               int64  // offsets between start and end, of the partitions shown
	Incomplete            bool   // Records lacks a partition that is unavailable
	Refusal               string // see topicRow
	Compacted             bool
	Rows                  []partitionRow
	Sort                  sorting
	Pager                 pager
	Configs               topicConfigs
	Subjects              topicSubjects
	ConfigSort            sorting
	Actions               []actionLink
	Charts                []trafficChart
	Clients               *topicClients // nil if traffic is not counted
	trafficNote
	topicGroups
	// Several is set if gateways share the partitions.
	Several bool
}

type partitionRow struct {
	Index             int32
	Start, End, Bytes int64
	Leader            int32 // or backend.NoGateway
	Gone, Unreachable bool
	Share             float64 // of the largest shown
}

var partitionColumns = columns[partitionRow]{
	"partition": by(func(p partitionRow) int32 { return p.Index }),
	"leader":    by(func(p partitionRow) int32 { return p.Leader }),
	"start":     by(func(p partitionRow) int64 { return p.Start }),
	"end":       by(func(p partitionRow) int64 { return p.End }),
	"size":      by(func(p partitionRow) int64 { return p.Bytes }),
}

func (tp topicPages) topic(ctx context.Context, r *http.Request) (any, error) {
	t, err := tp.store.Topic(ctx, r.URL.Query().Get("name"))
	if err != nil {
		return nil, err
	}
	awaitTraffic := tp.deployment.askTraffic(ctx, t.ID)
	awaitClients := tp.askClients(ctx, r, t.Name)
	awaitSubjects := tp.subjects.ask(ctx, t.Name)
	p := topicPage{Name: t.Name, ID: base64.RawURLEncoding.EncodeToString(t.ID[:]), Partitions: t.Partitions, Several: tp.deployment.gateways != nil}
	p.Actions = tp.menu.topicLinks(ctx, t)
	if viewer.May(ctx, describeConfigs, viewer.Topic(t.Name)) {
		p.Configs = configsOf(tp.catalog, t)
		p.Compacted = t.Config.Compact
		if iggy, ok := backend.As[interface {
			IggyTopic(string) (stream, name string)
		}](tp.store); ok {
			p.IggyStream, p.IggyTopic = iggy.IggyTopic(t.Name)
		}
	}
	p.ConfigSort = configColumns.sortAll(r, sortable{section: "configs", initial: "-source"}, p.Configs.Effective) // overrides first
	sizes, err := tp.store.Sizes(ctx, t.ID)
	if err != nil {
		return nil, err
	}
	if !mayDescribeCluster(ctx) {
		sizes, p.Bytes = nil, -1
	}
	rows := make([]partitionRow, t.Partitions)
	for i := range t.Partitions {
		rows[i] = partitionRow{Index: i, Bytes: -1}
		if p.Several {
			rows[i].Leader = tp.deployment.gateways.Leader(backend.Partition{Topic: t.ID, Index: i}).ID
		}
		if int(i) < len(sizes) {
			rows[i].Bytes = sizes[i]
			p.Bytes += sizes[i]
		}
	}
	p.Refusal = tp.refusals(ctx)[t.Name]
	if p.Refusal != "" {
		p.Bytes = -1
	}
	p.Sort = partitionColumns.requested(r, sortable{page: "page", section: "partitions", initial: "partition"})
	p.Pager = paged(r, "partitions", "page", len(rows), longPageSize)
	e := newEnds(tp.store, false)
	p.Rows, err = sortedPage(rows, partitionColumns, p.Sort, p.Pager, p.Sort.Column == "start" || p.Sort.Column == "end", func(rows []partitionRow) error {
		return loadBounds(ctx, e, t, rows)
	})
	if err != nil {
		return nil, err
	}
	var shown []backend.Partition
	for _, row := range p.Rows {
		shown = append(shown, backend.Partition{Topic: t.ID, Index: row.Index})
		p.Records += row.End - row.Start
		p.Incomplete = p.Incomplete || row.Unreachable
	}
	setShares(len(p.Rows), func(i int) (int64, *float64) { return p.Rows[i].Bytes, &p.Rows[i].Share })
	p.topicGroups, err = tp.groupsOf(ctx, e, t, shown)
	p.GroupSort = groupColumns.sortAll(r, sortable{section: "committed", initial: "-lag"}, p.Groups)
	p.Subjects = awaitSubjects()
	p.Clients = awaitClients()
	if report := awaitTraffic(); report != nil {
		p.Charts, p.trafficNote = trafficCharts(report, t.ID), tp.deployment.trafficNote(report)
	}
	return p, err
}

func loadBounds(ctx context.Context, e *ends, t backend.Topic, rows []partitionRow) error {
	partitions := make([]backend.Partition, len(rows))
	for i, row := range rows {
		partitions[i] = backend.Partition{Topic: t.ID, Index: row.Index}
	}
	e.limit = max(e.limit, len(rows))
	err := e.learn(ctx, partitions)
	for i, p := range partitions {
		if bounds := e.known[p]; bounds != nil {
			rows[i].Start, rows[i].End = bounds.Start, bounds.End
		} else {
			rows[i].Unreachable, rows[i].Gone = e.unreachable[p], !e.unreachable[p]
		}
	}
	return err
}
