package console

import (
	"context"
	"net/http"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
)

// consumerGroup fills in the page of a group that uses the consumer group protocol.
func (gr groupReader) consumerGroup(ctx context.Context, r *http.Request, p *groupPage) error {
	groups, ok := coordinator.As[coordinator.ConsumerGroups](gr.coordinator)
	if !ok {
		return nil
	}
	found, err := groups.DescribeConsumers(ctx, []string{p.Name}, coordinator.DescribeConsumersBudget{
		Limit: describeLimit,
		Price: estimateConsumerGroup,
	})
	if err != nil || found[0].State == coordinator.Dead {
		return err
	}
	d := found[0]
	p.State, p.Type, p.ProtocolType, p.Protocol, p.Members = d.State, coordinator.TypeConsumer, consumerType, d.Assignor, len(d.Members)
	p.Epoch, p.AssignmentEpoch = d.Epoch, d.AssignmentEpoch
	identify := func(m coordinator.ConsumerMember) identity { return identity{m.ClientID, m.ClientHost, m.MemberID} }
	for _, m := range pageOfMembers(r, p, d.Members, identify) {
		row := memberRow{
			ID: m.MemberID, Client: m.ClientID, Host: m.ClientHost, Instance: m.InstanceID, Epoch: m.Epoch, Classic: m.Classic,
			Topics: firstTopics(ctx, m.Topics), Pattern: m.Pattern, Assigned: summarize(ctx, m.Assignment),
		}
		if !slices.EqualFunc(m.Assignment, m.Target, samePartitions) {
			row.Target = new(summarize(ctx, m.Target))
		}
		p.MemberRows = append(p.MemberRows, row)
	}
	return nil
}

// estimateConsumerGroup estimates the memory of a consumer group's description, in bytes.
func estimateConsumerGroup(l coordinator.ConsumerLengths) int64 {
	return int64(l.Members)*256 + int64(l.Topics)*64 + int64(l.Partitions)*4
}

func samePartitions(a, b coordinator.TopicPartitions) bool {
	return a.ID == b.ID && slices.Equal(a.Partitions, b.Partitions)
}
