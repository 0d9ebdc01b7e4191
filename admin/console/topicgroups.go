package console

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
)

// topicGroups are the groups on the page of a topic, with their lag in the whole topic.
type topicGroups struct {
	// Groups have committed on the partitions shown, or are share groups of the topic. A page checks a limited
	// number of groups: Asked is how many it has checked, and AllGroups how many there are.
	Groups           []groupRow
	GroupSort        sorting
	MoreGroups       int // found, and not listed
	Asked, AllGroups int
	// GroupsUnknown is set if another gateway has not responded.
	GroupsUnknown bool
	// SharesElsewhere is set if only the controller knows the share groups.
	SharesElsewhere bool
}

// groupsOf finds the groups that consume a topic, and sums up the lag of each. shown are the partitions on the page.
func (tp topicPages) groupsOf(ctx context.Context, e *ends, t backend.Topic, shown []backend.Partition) (g topicGroups, err error) {
	if tp.groups.shares != nil && tp.deployment.gateways != nil {
		m := tp.deployment.gateways.Membership()
		g.SharesElsewhere = m.Controller != m.Self
	}
	var positions [][]offsetRow // of each listed group
	add := func(ctx context.Context, group, groupType string) error {
		rows, err := tp.groups.positions(ctx, indexOf([]backend.Topic{t}), group, groupType)
		rows = slices.DeleteFunc(rows, func(o offsetRow) bool { return o.Partition.Topic != t.ID })
		if len(rows) > 0 && err == nil {
			g.Groups = append(g.Groups, groupRow{Listing: coordinator.Listing{Group: group}, Type: groupType})
			positions = append(positions, rows)
		}
		return err
	}
	g.GroupsUnknown, err = tp.deployment.fromPeers(ctx, func(ctx context.Context) error {
		found, err := tp.committed(ctx, &g, shown)
		if err == nil && tp.groups.shares != nil && !g.SharesElsewhere {
			var all []coordinator.Listing
			all, err = tp.groups.allGroups(ctx)
			shares := slices.DeleteFunc(all, func(l coordinator.Listing) bool { return l.Type != coordinator.TypeShare })
			g.AllGroups, g.Asked = g.AllGroups+len(shares), g.Asked+min(len(shares), shownGroups)
			found = append(found, shares[:min(len(shares), shownGroups)]...)
		}
		for i := 0; i < len(found) && err == nil; i++ {
			err = add(ctx, found[i].Group, found[i].Type)
		}
		return err
	})
	for i := 0; i < len(positions) && err == nil; i++ {
		err = loadEnds(ctx, e, positions[i])
		g.Groups[i].Lag = sum(e, positions[i])
	}
	setShares(len(g.Groups), func(i int) (int64, *float64) { return g.Groups[i].Lag.Sum, &g.Groups[i].Share })
	return g, err
}

// committed finds up to shownGroups groups that have committed on the partitions, within maxLookups.
func (tp topicPages) committed(ctx context.Context, g *topicGroups, shown []backend.Partition) (found []coordinator.Listing, _ error) {
	groups, err := tp.store.OffsetGroups(ctx)
	if err != nil {
		return nil, err
	}
	groups = viewer.Filter(ctx, groups, viewer.Group)
	g.AllGroups = len(groups)
	g.Asked = min(len(groups), maxLookups/max(len(shown), 1))
	has := make([]bool, g.Asked)
	err = each(ctx, g.Asked, func(ctx context.Context, i int) error {
		commits, err := tp.store.FetchOffsets(ctx, groups[i], shown)
		has[i] = len(commits) > 0
		return err
	})
	for i, ok := range has {
		switch {
		case ok && len(found) < shownGroups:
			found = append(found, coordinator.Listing{Group: groups[i]})
		case ok:
			g.MoreGroups++
		}
	}
	return found, err
}
