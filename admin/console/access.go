package console

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/security"
)

// This file builds the pages of ACLs, SCRAM users and quotas, and has the filtered table that other pages use too.

// list is one page of a table that can be filtered by name and sorted.
type list[Row any] struct {
	Name  string // the filter
	All   int    // rows before filtering
	Rows  []Row
	Sort  sorting
	Pager pager
}

// newList filters, sorts and paginates rows, which it modifies. names returns the text
// that the filter matches.
func newList[Row any](r *http.Request, what string, rows []Row, order columns[Row], initial string, names func(Row) string) list[Row] {
	l := list[Row]{Name: strings.TrimSpace(r.URL.Query().Get("name")), All: len(rows)}
	rows = slices.DeleteFunc(rows, func(row Row) bool { return !contains(names(row), l.Name) })
	l.Sort = order.sortAll(r, sortable{page: "page", initial: initial}, rows)
	l.Pager = paged(r, what, "page", len(rows), pageSize)
	l.Rows = rows[l.Pager.From:l.Pager.To]
	return l
}

type aclsPage struct {
	list[security.ACL]
	Authorizer   string
	Listed       bool // the authorizer has ACLs
	SuperUsers   []string
	AllowIfNoACL bool
	ShowConfig   bool // the user may see SuperUsers and AllowIfNoACL
}

var aclColumns = columns[security.ACL]{
	"principal":  by(func(a security.ACL) string { return a.Principal }),
	"permission": by(func(a security.ACL) string { return a.Permission.String() }),
	"operation":  by(func(a security.ACL) string { return a.Operation.String() }),
	"type":       by(func(a security.ACL) string { return a.Type.String() }),
	"resource":   by(func(a security.ACL) string { return a.Name }),
	"pattern":    by(func(a security.ACL) string { return a.Pattern.String() }),
	"host":       by(func(a security.ACL) string { return a.Host }),
}

func (sp securityPages) acls(ctx context.Context, r *http.Request) (any, error) {
	s := sp.sensitive
	p := aclsPage{Authorizer: sp.security.Authorizer, Listed: s.ACLs != nil, SuperUsers: s.SuperUsers, AllowIfNoACL: s.AllowIfNoACL}
	p.ShowConfig = viewer.May(ctx, describeConfigs, security.Cluster)
	if !p.Listed {
		return p, nil
	}
	all, err := s.ACLs.DescribeACLs(ctx, security.ACLFilter{
		Type: kmsg.ACLResourceTypeAny, Pattern: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny,
	})
	p.list = newList(r, "ACLs", slices.Clone(all), aclColumns, "principal", func(a security.ACL) string { return a.Principal + "\n" + a.Name })
	return p, err
}

type userRow struct {
	Name string
	// SHA256 and SHA512 are iterations, or 0 if the user lacks the mechanism.
	SHA256, SHA512 int32
}

var userColumns = columns[userRow]{
	"name":   by(func(u userRow) string { return u.Name }),
	"sha256": by(func(u userRow) int32 { return u.SHA256 }),
	"sha512": by(func(u userRow) int32 { return u.SHA512 }),
}

func (sp securityPages) users(ctx context.Context, r *http.Request) (any, error) {
	var rows []userRow
	if sp.sensitive.Users != nil {
		users, err := sp.sensitive.Users.ScramUsers(ctx)
		if err != nil {
			return nil, err
		}
		for _, u := range users {
			rows = append(rows, userRow{u.Name, u.Iterations[security.ScramSHA256], u.Iterations[security.ScramSHA512]})
		}
	}
	return newList(r, "users", rows, userColumns, "name", func(u userRow) string { return u.Name }), nil
}

type quotasPage struct {
	list[quotaRow]
	Manager  string
	Listed   bool // the quota manager has stored quotas
	Defaults []quotaRow
}

// quotaRow is one quota of one entity.
type quotaRow struct {
	Entity []entityPart
	// entity is the text by which entities are filtered and sorted.
	entity string
	Quota  string
	Value  float64
}

type entityPart struct {
	Type string
	Name *string // nil for the type's default
}

var quotaColumns = columns[quotaRow]{
	"entity": by(func(q quotaRow) string { return q.entity }),
	"quota":  by(func(q quotaRow) string { return q.Quota }),
	"limit":  by(func(q quotaRow) float64 { return q.Value }),
}

// Limit returns the value with its unit.
func (q quotaRow) Limit() string {
	number := strconv.FormatFloat(q.Value, 'f', -1, 64)
	switch q.Quota {
	case security.ProducedBytes.String(), security.FetchedBytes.String():
		return humanize.IBytes(uint64(min(max(q.Value, 0), 1<<63))) + "/s"
	case security.RequestTime.String():
		return number + " %"
	case security.PartitionChanges.String(), security.ConnectionRateQuota:
		return number + "/s"
	}
	return number
}

func (sp securityPages) quotas(ctx context.Context, r *http.Request) (any, error) {
	p := quotasPage{Manager: sp.security.Quotas, Listed: sp.sensitive.Quotas != nil}
	if !p.Listed {
		return p, nil
	}
	entries, err := sp.sensitive.Quotas.DescribeQuotas(ctx, nil, false)
	var rows []quotaRow
	for _, e := range entries {
		rows = append(rows, quotaRows(e)...)
	}
	p.list = newList(r, "quotas", rows, quotaColumns, "entity", func(q quotaRow) string { return q.entity })
	p.Defaults = quotaRows(security.QuotaEntry{Values: sp.sensitive.DefaultQuotas})
	return p, err
}

func quotaRows(e security.QuotaEntry) (rows []quotaRow) {
	var row quotaRow
	for _, kind := range slices.Backward(slices.Sorted(maps.Keys(e.Entity))) { // the user comes first
		name := e.Entity[kind]
		row.Entity = append(row.Entity, entityPart{kind, name})
		row.entity += kind + " " + *cmp.Or(name, new("(default)")) + "\n"
	}
	for _, quota := range slices.Sorted(maps.Keys(e.Values)) {
		row.Quota, row.Value = quota, e.Values[quota]
		rows = append(rows, row)
	}
	return rows
}
