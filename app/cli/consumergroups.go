package cli

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/groupapi"
)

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
	details := newGroupDetails(name)
	details.State, details.ProtocolType, details.Protocol, details.Type, details.Epoch = g.State, "consumer", g.AssignorName, "consumer", g.Epoch
	for _, m := range g.Members {
		details.reads.Subscribe(m.SubscribedTopics...)
		details.reads.Subscribe(m.TargetAssignment.Topics()...) // these include what a pattern matches
		details.addMember(memberRow{Member: m.MemberID, Instance: orEmpty(m.InstanceID), Client: m.ClientID, Host: m.ClientHost}, m.Assignment)
	}
	return details, nil
}

// markAwaited marks the members that a rebalance waits for. It marks none if the cluster does not report them.
func (g *groupDetails) markAwaited(ctx context.Context, admin adminClient) {
	if g.State == "Stable" || len(g.Members) == 0 || !supportsAPI(ctx, admin, kmsg.ConsumerGroupDescribe) {
		return
	}
	found := admin.FindGroupCoordinators(ctx, g.Group)[g.Group]
	if found.Err != nil {
		return
	}
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{g.Group}
	groupapi.AskForAwaited(req)
	resp, err := req.RequestWith(ctx, admin.kgoClient.Broker(int(found.NodeID))) // the client's own routing drops tagged fields
	if err != nil || len(resp.Groups) != 1 {
		return
	}
	members := groupapi.AwaitedIn(&resp.Groups[0])
	for i, m := range g.Members {
		if left, ok := members[m.Member]; ok {
			g.Members[i].Awaited = new(left.Milliseconds())
		}
	}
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
	exists := map[string]bool{}
	for i, l := range g.Offsets {
		g.Offsets[i].Member, exists[l.name()] = strings.Join(owners[l.name()], ","), true
	}
	// A subtopology has as many tasks as its largest topic has partitions, so a task's partition
	// may not exist in a smaller topic. Remove those partitions from the assignments.
	for i := 0; i < len(g.Members) && g.Type == "streams"; i++ {
		g.Members[i].Assigned = slices.DeleteFunc(g.Members[i].Assigned, func(partition string) bool { return !exists[partition] })
	}
}
