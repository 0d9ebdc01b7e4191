package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describeConsumerGroup describes a group that uses the consumer group protocol
// (KIP-848). It returns nil for any other group.
func describeConsumerGroup(ctx context.Context, admin cluster, name string) (*groupFull, error) {
	described, err := admin.DescribeConsumerGroups(ctx, name)
	if err != nil {
		if !denied(err) && !servesConsumerGroups(ctx, admin) {
			return nil, nil
		}
		return nil, err
	}
	g := described[name]
	if errors.Is(g.Err, kerr.GroupIDNotFound) || errors.Is(g.Err, kerr.UnsupportedVersion) || errors.Is(g.Err, kerr.InvalidGroupID) {
		return nil, nil
	}
	if g.Err != nil {
		return nil, g.Err
	}
	committed, err := admin.FetchOffsets(ctx, name)
	if err != nil {
		return nil, err
	}
	var starts, ends kadm.ListedOffsets
	if topics := append(committed.Partitions().Topics(), g.AssignedPartitions().Topics()...); len(topics) > 0 {
		if starts, ends, err = bounds(ctx, admin, slices.Compact(slices.Sorted(slices.Values(topics)))); err != nil {
			return nil, err
		}
	}
	// kadm computes the lag of classic groups only, so it gets one without members.
	full := describe(kadm.DescribedGroupLag{
		Group: name, State: g.State, ProtocolType: "consumer", Protocol: g.AssignorName,
		Lag: kadm.CalculateGroupLagWithStartOffsets(kadm.DescribedGroup{Group: name, State: "Empty"}, withUncommitted(committed, g), starts, ends),
	})
	full.Type, full.Epoch = "consumer", g.Epoch
	addConsumers(&full, g.Members)
	return &full, nil
}

// servesConsumerGroups is false if the cluster says that it lacks ConsumerGroupDescribe.
func servesConsumerGroups(ctx context.Context, admin cluster) bool {
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(ctx, admin.raw)
	return err != nil || slices.ContainsFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool {
		return k.ApiKey == kmsg.ConsumerGroupDescribe.Int16()
	})
}

// withUncommitted adds the assigned partitions that have no committed offset.
func withUncommitted(committed kadm.OffsetResponses, g kadm.DescribedConsumerGroup) kadm.OffsetResponses {
	g.AssignedPartitions().Each(func(topic string, partition int32) {
		if _, ok := committed.Lookup(topic, partition); !ok {
			committed.Add(kadm.OffsetResponse{Offset: kadm.Offset{Topic: topic, Partition: partition, At: -1}})
		}
	})
	return committed
}

// addConsumers adds the members, and names each partition's owner.
func addConsumers(full *groupFull, members []kadm.ConsumerGroupMember) {
	owners := map[string]string{}
	for _, m := range members {
		row := memberRow{Member: m.MemberID, Client: m.ClientID, Host: m.ClientHost, Assigned: partitionNames(m.Assignment)}
		if m.InstanceID != nil {
			row.Instance = *m.InstanceID
		}
		for _, partition := range row.Assigned {
			owners[partition] = m.MemberID
		}
		full.Members = append(full.Members, row)
	}
	for i, l := range full.Offsets {
		full.Offsets[i].Member = owners[fmt.Sprintf("%s/%d", l.Topic, l.Partition)]
	}
}

func partitionNames(set kadm.TopicsSet) []string {
	names := []string{}
	for _, topic := range set.Sorted() {
		for _, p := range topic.Partitions {
			names = append(names, fmt.Sprintf("%s/%d", topic.Topic, p))
		}
	}
	return names
}
