package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// versionsWithStreamsGroups returns franz-go's default API versions with StreamsGroupDescribe added.
// franz-go can encode that request, but does not allow it by default, and does not route it to the
// coordinator.
func versionsWithStreamsGroups() *kversion.Versions {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.StreamsGroupDescribe.Int16(), kmsg.NewPtrStreamsGroupDescribeRequest().MaxVersion())
	return versions
}

// describeStreamsGroup describes a streams group (KIP-1071). It returns nil for any other group.
func describeStreamsGroup(ctx context.Context, admin adminClient, name string) (*groupDetails, error) {
	if !supportsAPI(ctx, admin, kmsg.StreamsGroupDescribe) {
		return nil, nil
	}
	found := admin.FindGroupCoordinators(ctx, name)[name]
	if found.Err != nil {
		return nil, found.Err
	}
	req := kmsg.NewPtrStreamsGroupDescribeRequest()
	req.Groups = []string{name}
	resp, err := req.RequestWith(ctx, admin.kgoClient.Broker(int(found.NodeID)))
	if err != nil {
		return nil, err
	}
	if len(resp.Groups) != 1 {
		return nil, fmt.Errorf("the response describes %d groups instead of one", len(resp.Groups))
	}
	g := resp.Groups[0]
	if err := kerr.ErrorForCode(g.ErrorCode); meansOtherGroupType(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	sources := sourceTopics(g.Topology)
	details := newGroupDetails(name)
	details.State, details.ProtocolType, details.Protocol, details.Type, details.Epoch = g.State, "streams", orEmpty(g.AssignorName), "streams", g.Epoch
	for _, topics := range sources {
		if len(g.Members) > 0 { // an empty group keeps its topology, but reads nothing
			details.reads.Subscribe(topics...)
		}
	}
	for _, m := range g.Members {
		partitions := kadm.TopicsSet{}
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range sources[tasks.SubtopologyID] {
				partitions.Add(topic, tasks.Partitions...)
			}
		}
		details.addMember(memberRow{
			Member: m.MemberID, Instance: orEmpty(m.InstanceID), Client: m.ClientID, Host: m.ClientHost,
			Active: taskNames(m.Assignment.ActiveTasks), Standby: taskNames(m.Assignment.StandbyTasks),
		}, partitions)
	}
	return details, nil
}

// sourceTopics returns the topics that each subtopology reads.
func sourceTopics(topology *kmsg.StreamsGroupDescribeResponseGroupTopology) map[string][]string {
	if topology == nil {
		return nil
	}
	sources := map[string][]string{}
	for _, s := range topology.Subtopologies {
		topics := slices.Clone(s.SourceTopics)
		for _, t := range s.RepartitionSourceTopics {
			topics = append(topics, t.Topic)
		}
		sources[s.SubtopologyID] = topics
	}
	return sources
}

// taskNames returns tasks as Kafka Streams writes them, such as 0_3.
func taskNames(all []kmsg.TaskIDs) (names []string) {
	for _, tasks := range all {
		for _, p := range tasks.Partitions {
			names = append(names, fmt.Sprintf("%s_%d", tasks.SubtopologyID, p))
		}
	}
	return names
}
