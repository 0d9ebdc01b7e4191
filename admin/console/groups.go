package console

import (
	"context"
	"net/http"
	"slices"
	"strings"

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
	Share   float64 // of the largest lag on the page
}

var groupColumns = columns[groupRow]{
	"name":    by(func(g groupRow) string { return g.Group }),
	"state":   by(func(g groupRow) string { return stateWords[g.State] }),
	"type":    by(func(g groupRow) string { return g.Type }),
	"members": by(func(g groupRow) int { return g.Members }),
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
	byLag := p.Sort.Column == "lag"
	p.Groups, err = sortedPage(rows, groupColumns, p.Sort, p.Pager, p.Sort.Column == "members" || byLag, func(rows []groupRow) error {
		if byLag {
			return gp.groups.loadLags(ctx, rows, byLag)
		}
		return gp.groups.loadMembers(ctx, rows)
	})
	switch {
	case err == nil && byLag:
		err = gp.groups.loadMembers(ctx, p.Groups)
	case err == nil:
		err = gp.groups.loadLags(ctx, p.Groups, byLag)
	}
	if err != nil {
		return nil, err
	}
	setShares(len(p.Groups), func(i int) (int64, *float64) { return p.Groups[i].Lag.Sum, &p.Groups[i].Share })
	return p, nil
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
