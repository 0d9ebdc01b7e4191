package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeByType describes a consumer (KIP-848), share or streams group. DescribeGroups covers none of
// these types, so it tries each type's own API. It returns nil if the group does not exist.
func describeByType(ctx context.Context, admin adminClient, name string) (*groupDetails, error) {
	for _, describe := range []func(context.Context, adminClient, string) (*groupDetails, error){describeConsumerGroup, describeShareGroup, describeStreamsGroup} {
		if details, err := describe(ctx, admin, name); details != nil || err != nil {
			return details, err
		}
	}
	return nil, nil
}

// supportsAPI reports whether the cluster supports an API. It returns true if ApiVersions fails.
func supportsAPI(ctx context.Context, admin adminClient, api kmsg.Key) bool {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, admin.kgoClient)
	return err != nil || slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == api.Int16() })
}

// meansOtherGroupType reports whether an error means that a group is not of the type that an API describes.
func meansOtherGroupType(err error) bool {
	return errors.Is(err, kerr.GroupIDNotFound) || errors.Is(err, kerr.UnsupportedVersion) || errors.Is(err, kerr.InvalidGroupID)
}

// describeConsumerGroup describes a group that uses the consumer group protocol
// (KIP-848). It returns nil for any other group.
func describeConsumerGroup(ctx context.Context, admin adminClient, name string) (*groupDetails, error) {
	if !supportsAPI(ctx, admin, kmsg.ConsumerGroupDescribe) {
		return nil, nil
	}
	described, err := admin.DescribeConsumerGroups(ctx, name)
	g := described[name]
	if err = cmp.Or(err, g.Err); meansOtherGroupType(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	details, err := detailsWithLag(ctx, admin, name, g.AssignedPartitions().Topics())
	if err != nil {
		return nil, err
	}
	details.State, details.ProtocolType, details.Protocol, details.Type, details.Epoch = g.State, "consumer", g.AssignorName, "consumer", g.Epoch
	for _, m := range g.Members {
		details.Members = append(details.Members, memberRow{
			Member: m.MemberID, Instance: orEmpty(m.InstanceID), Client: m.ClientID, Host: m.ClientHost, Assigned: partitionNames(m.Assignment),
		})
	}
	details.setOwners()
	return details, nil
}

// detailsWithLag returns a description of a group that has only its lag filled in. It covers every
// partition of the assigned topics, and of the topics in which the group has committed offsets. The
// caller adds the state and the members.
func detailsWithLag(ctx context.Context, admin adminClient, name string, assigned []string) (*groupDetails, error) {
	committed, err := admin.FetchOffsets(ctx, name)
	if err != nil {
		return nil, err
	}
	var starts, ends kadm.ListedOffsets
	if topics := append(committed.Partitions().Topics(), assigned...); len(topics) > 0 {
		if starts, ends, err = offsetBounds(ctx, admin, slices.Compact(slices.Sorted(slices.Values(topics)))); err != nil {
			return nil, err
		}
	}
	ends.Each(func(end kadm.ListedOffset) {
		if _, ok := committed.Lookup(end.Topic, end.Partition); !ok && end.Partition >= 0 {
			committed.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: end.Topic, Partition: end.Partition, At: -1}}) // -1: nothing is committed
		}
	})
	// kadm computes the lag of classic groups only, so pass it an empty classic group.
	return new(describeClassicGroup(kadm.DescribedGroupLag{
		Group: name, Lag: kadm.CalculateGroupLagWithStartOffsets(kadm.DescribedGroup{Group: name, State: "Empty"}, committed, starts, ends),
	})), nil
}

// setOwners fills in each partition's Member with the members that the partition is assigned to.
// Only a share group assigns a partition to several members.
func (g *groupDetails) setOwners() {
	owners := map[string][]string{}
	for _, m := range g.Members {
		for _, partition := range m.Assigned {
			owners[partition] = append(owners[partition], m.Member)
		}
	}
	for i, l := range g.Offsets {
		g.Offsets[i].Member = strings.Join(owners[l.name()], ",")
	}
}

func (l lagRow) name() string { return fmt.Sprintf("%s/%d", l.Topic, l.Partition) }

func partitionNames(set kadm.TopicsSet) []string {
	names := []string{}
	for _, topic := range set.Sorted() {
		for _, p := range topic.Partitions {
			names = append(names, fmt.Sprintf("%s/%d", topic.Topic, p))
		}
	}
	return names
}
