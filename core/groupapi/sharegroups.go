package groupapi

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// This file shows share groups that have stored state although the coordinator
// does not know them, as Empty. The memory coordinator forgets a group with its last
// member, but Kafka's tools reset or delete only a share group that they can find.

// List is [coordinator.Lister.List], and adds the share groups that only have stored state. partitions may be nil. With
// an error, the result has the coordinator's groups alone.
func List(ctx context.Context, groups coordinator.Lister, partitions coordinator.SharePartitions, f coordinator.Filter) ([]coordinator.Listing, error) {
	found := withoutBookmarks(groups.List(ctx, f))
	if partitions == nil || !f.Accepts(coordinator.TypeShare, coordinator.Empty) {
		return found, nil
	}
	stored, err := partitions.Groups(ctx)
	if err != nil || len(stored) == 0 {
		return found, err
	}
	// A group that the filter hides is still known to the coordinator, and must not be added as Empty.
	known := found
	if len(f.States)+len(f.Types) > 0 {
		known = groups.List(ctx, coordinator.Filter{})
	}
	found = slices.Clone(found) // the coordinator shares it
	for _, id := range stored {
		if _, ok := slices.BinarySearchFunc(known, id, func(l coordinator.Listing, id string) int { return strings.Compare(l.Group, id) }); !ok {
			found = append(found, coordinator.Listing{Group: id, ProtocolType: coordinator.TypeShare, State: coordinator.Empty, Type: coordinator.TypeShare})
		}
	}
	// A group that has ended between the two calls of List may now be in found twice. The coordinator's entry stays.
	slices.SortStableFunc(found, func(a, b coordinator.Listing) int { return strings.Compare(a.Group, b.Group) })
	return slices.CompactFunc(found, func(a, b coordinator.Listing) bool { return a.Group == b.Group }), nil
}

// withoutBookmarks leaves out the IDs under which share groups note their open dead letters. The coordinator takes such
// an ID for a consumer group once a replica or a migration has committed to it.
func withoutBookmarks(all []coordinator.Listing) []coordinator.Listing {
	isBookmark := func(l coordinator.Listing) bool { return failedjobs.IsBookmarkGroup(l.Group) }
	if !slices.ContainsFunc(all, isBookmark) {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all), isBookmark) // the coordinator shares it
}

// DescribeShareGroups is [coordinator.ShareGroups.DescribeShareGroups], and describes a group that only has stored
// state as Empty. partitions may be nil.
func DescribeShareGroups(
	ctx context.Context, groups coordinator.ShareGroups, partitions coordinator.SharePartitions, ids []string, b coordinator.Budget,
) ([]coordinator.ShareDescription, error) {
	found, err := groups.DescribeShareGroups(ctx, ids, b)
	if err != nil || partitions == nil || !slices.ContainsFunc(found, func(d coordinator.ShareDescription) bool { return d.Type == "" }) {
		return found, err
	}
	stored, err := partitions.Groups(ctx)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrShareState, err)
	}
	for i, d := range found {
		if _, ok := slices.BinarySearch(stored, d.Group); ok && d.Type == "" {
			found[i].Type, found[i].State, found[i].Assignor = coordinator.TypeShare, coordinator.Empty, coordinator.ShareAssignor
		}
	}
	return found, nil
}

// ErrShareState is wrapped by an error of DescribeShareGroups if the stored state cannot be read.
var ErrShareState = errors.New("read the state of share groups")

// ShareGroupsOf returns the coordinator's share groups, or nil if share groups are off.
func ShareGroupsOf(c coordinator.Coordinator, partitions coordinator.SharePartitions) coordinator.ShareGroups {
	if partitions == nil {
		return nil
	}
	groups, _ := coordinator.As[coordinator.ShareGroups](c)
	return groups
}
