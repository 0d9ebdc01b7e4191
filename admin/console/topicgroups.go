package console

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/lists"
	"github.com/iggykafka/gateway/internal/groups/lag"
)

// topicGroups are the groups on the page of a topic, with their lag in the whole topic.
type topicGroups struct {
	// Groups have committed on the partitions shown, have a member that reads the topic, or are share groups of the
	// topic. A page checks a limited number of groups: Asked is how many it has checked, and AllGroups how many there are.
	Groups           []groupRow
	GroupSort        sorting
	MoreGroups       int // found, and not listed
	Asked, AllGroups int
	// GroupsUnknown is set if another gateway has not responded.
	GroupsUnknown bool
	// MembersElsewhere is set if only the controller knows the members, and the share groups.
	MembersElsewhere bool
}

// groupsOf finds the groups that consume a topic, and sums up the lag of each. shown are the partitions on the page.
func (tp topicPages) groupsOf(ctx context.Context, e *ends, t backend.Topic, shown []backend.Partition) (g topicGroups, err error) {
	if tp.deployment.gateways != nil {
		m := tp.deployment.gateways.Membership()
		g.MembersElsewhere = m.Controller != m.Self
	}
	var positions []groupOffsets // of each listed group
	add := func(ctx context.Context, group, groupType string) error {
		rows, err := tp.groups.positions(ctx, indexOf([]backend.Topic{t}), group, groupType)
		rows = slices.DeleteFunc(rows, func(o offsetRow) bool { return o.Partition.Topic != t.ID })
		if len(rows) > 0 && err == nil {
			g.Groups = append(g.Groups, groupRow{Listing: coordinator.Listing{Group: group}, Type: groupType})
			positions = append(positions, groupOffsets{group, rows})
		}
		return err
	}
	g.GroupsUnknown, err = tp.deployment.fromPeers(ctx, func(ctx context.Context) error {
		found, err := tp.candidates(ctx, &g, t, shown)
		for i := 0; i < len(found) && err == nil; i++ {
			err = add(ctx, found[i].Group, typeOf(found[i]))
		}
		return err
	})
	for i := 0; i < len(positions) && err == nil; i++ {
		err = loadEnds(ctx, e, positions[i].rows)
		g.Groups[i].Lag = sum(e, positions[i].rows)
	}
	for i, a := range tp.groups.measureAges(ctx, e, positions...) {
		g.Groups[i].Age = a
	}
	setShares(len(g.Groups), func(i int) (int64, *float64) { return g.Groups[i].Lag.Sum, &g.Groups[i].Share })
	return g, err
}

// candidates finds the groups whose lag in a topic the page computes: up to shownGroups that read it, within
// maxLookups, and as many share groups.
func (tp topicPages) candidates(ctx context.Context, g *topicGroups, t backend.Topic, shown []backend.Partition) (found []coordinator.Listing, _ error) {
	all, err := tp.knownGroups(ctx, g.MembersElsewhere)
	if err != nil {
		return nil, err
	}
	var groups, shares []coordinator.Listing
	for _, l := range all {
		if l.Type == coordinator.TypeShare {
			shares = append(shares, l)
		} else {
			groups = append(groups, l)
		}
	}
	groups = groups[:min(len(groups), maxLookups/max(len(shown), 1))]
	shares = shares[:min(len(shares), shownGroups)]
	g.AllGroups, g.Asked = len(all), len(groups)+len(shares)
	reads := make([]bool, len(groups))
	err = each(ctx, len(groups), func(ctx context.Context, i int) (err error) {
		reads[i], err = tp.groups.reads(ctx, groups[i], t, shown)
		return err
	})
	for i, ok := range reads {
		switch {
		case ok && len(found) < shownGroups:
			found = append(found, groups[i])
		case ok:
			g.MoreGroups++
		}
	}
	return append(found, shares...), err
}

// knownGroups returns the groups that the user may describe. If the controller is elsewhere, these are only the
// groups with committed offsets.
func (tp topicPages) knownGroups(ctx context.Context, elsewhere bool) ([]coordinator.Listing, error) {
	if !elsewhere {
		return tp.groups.allGroups(ctx)
	}
	names, err := tp.groups.offsetGroups(ctx)
	listing := func(name string) coordinator.Listing { return coordinator.Listing{Group: name, State: offsetsOnly} }
	return lists.Map(viewer.Filter(ctx, names, viewer.Group), listing), err
}

// reads reports whether a group has committed on some partitions of a topic, or has a member that reads the topic.
func (gr groupReader) reads(ctx context.Context, l coordinator.Listing, t backend.Topic, partitions []backend.Partition) (bool, error) {
	commits, err := gr.store.FetchOffsets(ctx, l.Group, partitions)
	if err != nil || len(commits) > 0 {
		return len(commits) > 0, err
	}
	g := lag.NewGroup()
	err = g.AddMembers(ctx, gr.coordinator, l.Group, typeOf(l))
	return g.Topics[t.Name], err
}
