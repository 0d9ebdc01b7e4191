package console

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/coordinator"
)

// groupPages builds the list of groups, and the page of each.
type groupPages struct {
	store        Store
	groups       groupReader
	showsRecords func() bool
	menu         actionMenu
}

type groupsPage struct {
	Name   string            // the filter
	State  coordinator.State // the filter; "" for all
	States []coordinator.State
	All    int
	Groups []groupRow
	Sort   sorting
	Pager  pager
}

type groupRow struct {
	coordinator.Listing
	Type    string
	Members int
	Lag     totalLag
	Age     age
	Share   float64 // of the largest lag on the page
}

var groupColumns = columns[groupRow]{
	"name":    by(func(g groupRow) string { return g.Group }),
	"state":   by(func(g groupRow) string { return stateWords[g.State] }),
	"type":    by(func(g groupRow) string { return g.Type }),
	"members": by(func(g groupRow) int { return g.Members }),
	"age":     by(func(g groupRow) time.Duration { return g.Age.order() }),
	"lag": by(func(g groupRow) int64 {
		if g.Lag.Partitions == 0 {
			return -1
		}
		return g.Lag.Sum
	}),
}

func (gp groupPages) list(ctx context.Context, r *http.Request) (any, error) {
	all, err := gp.groups.allGroups(ctx)
	if err != nil {
		return nil, err
	}
	query := r.URL.Query()
	p := groupsPage{
		Name: strings.TrimSpace(query.Get("name")), State: coordinator.State(query.Get("state")), States: states, All: len(all),
	}
	found := slices.DeleteFunc(all, func(l coordinator.Listing) bool {
		return !contains(l.Group, p.Name) || p.State != "" && l.State != p.State
	})
	rows := groupRows(found)
	p.Sort = groupColumns.requested(r, sortable{page: "page", initial: "name"})
	p.Pager = paged(r, "groups", "page", len(rows), pageSize)
	p.Groups, err = gp.loadPage(ctx, rows, p.Sort, p.Pager)
	if err != nil {
		return nil, err
	}
	setShares(len(p.Groups), func(i int) (int64, *float64) { return p.Groups[i].Lag.Sum, &p.Groups[i].Share })
	return p, nil
}

// loadPage returns the rows of a page. It loads the column that they are sorted by for all groups, and the others only for
// those rows.
func (gp groupPages) loadPage(ctx context.Context, all []groupRow, order sorting, page pager) ([]groupRow, error) {
	loaders := []struct {
		column string
		load   func(ctx context.Context, rows []groupRow, sorted bool) error
	}{
		{"members", func(ctx context.Context, rows []groupRow, _ bool) error { return gp.groups.loadMembers(ctx, rows) }},
		{"lag", gp.groups.loadLags},
		{"age", gp.groups.loadAges},
	}
	for _, l := range loaders {
		if l.column != order.Column {
			continue
		}
		if err := l.load(ctx, all, true); err != nil {
			return nil, err
		}
	}
	groupColumns.sort(all, order)
	rows := all[page.From:page.To]
	for _, l := range loaders {
		if l.column == order.Column {
			continue
		}
		if err := l.load(ctx, rows, false); err != nil {
			return nil, err
		}
	}
	return rows, nil
}

func groupRows(groups []coordinator.Listing) []groupRow {
	rows := make([]groupRow, len(groups))
	for i, l := range groups {
		rows[i] = groupRow{Listing: l, Type: typeOf(l)}
	}
	return rows
}

// typeOf returns a group's type, or "" if it has only committed offsets.
func typeOf(l coordinator.Listing) string {
	if l.State == offsetsOnly {
		return ""
	}
	return l.GroupType()
}
