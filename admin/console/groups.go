package console

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/admin/internal/livegroups"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/common/sharegroups"
)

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

func (c *Console) groups(ctx context.Context, r *http.Request) (any, error) {
	all, err := c.allGroups(ctx)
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
			return c.loadLags(ctx, rows, byLag)
		}
		return c.loadMembers(ctx, rows)
	})
	switch {
	case err == nil && byLag:
		err = c.loadMembers(ctx, p.Groups)
	case err == nil:
		err = c.loadLags(ctx, p.Groups, byLag)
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
		rows[i].Listing = l
		if l.State != offsetsOnly {
			rows[i].Type = l.GroupType()
		}
	}
	return rows
}

// allGroups returns the groups that the coordinator has, and those that have only
// committed offsets, sorted by name. It leaves out those that the user may not describe.
func (c *Console) allGroups(ctx context.Context) ([]coordinator.Listing, error) {
	committed, err := c.Store.OffsetGroups(ctx)
	if err != nil {
		return nil, err
	}
	all, err := sharegroups.List(ctx, livegroups.Of(c.Groups), c.Shares, coordinator.Filter{})
	if err != nil {
		return nil, err
	}
	all = slices.Clone(all)
	known := make(map[string]bool, len(all))
	for _, l := range all {
		known[l.Group] = true
	}
	for _, name := range committed {
		if !known[name] {
			all = append(all, coordinator.Listing{Group: name, State: offsetsOnly})
		}
	}
	slices.SortFunc(all, func(a, b coordinator.Listing) int { return strings.Compare(a.Group, b.Group) })
	return viewer.Filter(ctx, all, func(l coordinator.Listing) security.Resource { return viewer.Group(l.Group) }), nil
}

// errPriced aborts a Describe after its size estimate, before anything is copied.
var errPriced = errors.New("priced")

// loadMembers counts the members of groups. It uses the size estimates of their
// descriptions, and copies none.
func (c *Console) loadMembers(ctx context.Context, groups []groupRow) error {
	var ids []string
	for _, l := range groups {
		if l.State != offsetsOnly {
			ids = append(ids, l.Group)
		}
	}
	if ids == nil {
		return nil
	}
	counts := make(map[string]int, len(ids))
	_, err := c.Groups.Describe(ctx, ids, coordinator.DescribeBudget{
		Limit:   math.MaxInt64,
		Price:   func(l coordinator.Lengths) int64 { counts[l.Group] = l.Members; return 1 },
		Reserve: func(context.Context, int64) error { return errPriced },
	})
	if err == nil || errors.Is(err, errPriced) {
		err = c.countConsumers(ctx, groups, counts)
	}
	if err != nil && !errors.Is(err, errPriced) {
		return err
	}
	counter, _ := coordinator.As[coordinator.MemberCounter](c.Groups)
	for i := range groups {
		groups[i].Members = counts[groups[i].Group]
		if t := groups[i].Listing.Type; t != "" && t != coordinator.TypeConsumer && counter != nil {
			groups[i].Members = counter.CountMembers(groups[i].Group)
		}
	}
	return nil
}
