package main

import (
	"context"
	"fmt"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// joins measures members that join a group of the consumer protocol (KIP-848), each after the response to the one
// before it. So no two of them can share a save. They send no further heartbeat, and must all have joined before the
// first one's session expires.
func joins(ctx context.Context, t *target, o options, put sink) error {
	for _, members := range o.members {
		if err := joinOneByOne(ctx, t, members, o.partition, put); err != nil {
			return err
		}
	}
	return nil
}

func joinOneByOne(ctx context.Context, t *target, members, partitions int, put sink) error {
	s, err := newSite(ctx, t)
	if err != nil {
		return err
	}
	defer s.close()
	topic, err := s.topic(partitions)
	if err != nil {
		return err
	}
	group := topic
	s.onClose(&kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{group}})
	join := func() error {
		member := uuid.NewString()
		s.onClose(&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: group, MemberID: member, MemberEpoch: -1, RebalanceTimeoutMillis: -1})
		return s.admin.do(&kmsg.ConsumerGroupHeartbeatRequest{
			Version: 1, Group: group, MemberID: member, RebalanceTimeoutMillis: 60_000,
			SubscribedTopicNames: []string{topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
		})
	}
	if err := join(); err != nil { // not timed, because Kafka may have to load its coordinator
		return err
	}
	t.awaitIdle(ctx)

	began, written := time.Now(), t.written()
	for range members - 1 {
		if err := join(); err != nil {
			return err
		}
	}
	name := fmt.Sprintf("%d members join one by one", members)
	put(name, "s", time.Since(began).Seconds())
	if t.pid != 0 {
		put(name+", written", "MB", float64(t.written()-written)/1e6)
	}
	return nil
}
