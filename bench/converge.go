package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// partitionsPerMember sizes the topic of the converge measurement.
const partitionsPerMember = 10

const (
	// joinSpacing spreads the joins, as a deployment that starts its instances does.
	joinSpacing     = 2 * time.Millisecond
	convergeTimeout = 3 * time.Minute
)

// converge starts the largest group of o.members with the consumer group protocol
// (KIP-848). It measures the time and the server's CPU time until every member has
// confirmed an equal share of the partitions.
func converge(ctx context.Context, t *target, o options, put sink) error {
	n := o.members[len(o.members)-1]
	topic, err := freshTopic(ctx, t, n*partitionsPerMember)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	name := topic.name // also of the group
	members := make([]*consumerMember, n)
	for i := range members {
		c, err := t.dial(ctx)
		if err != nil {
			return err
		}
		defer c.Close()
		members[i] = &consumerMember{conn: c, group: name, id: fmt.Sprintf("member-%015d", i)}
	}
	// This makes a new Kafka broker create its offsets topic before the measurement.
	if _, err := members[0].Call(&kmsg.HeartbeatRequest{Group: name}); err != nil {
		return err
	}
	t.awaitIdle(ctx)

	begin, before := time.Now(), t.cpu()
	if err := runConsumers(ctx, members); err != nil {
		return err
	}
	label := fmt.Sprintf("%d members on %d partitions", n, n*partitionsPerMember)
	put(label+" converge", "s", time.Since(begin).Seconds())
	if t.pid != 0 {
		put(label+", server CPU", "s", (t.cpu() - before).Seconds())
	}
	for _, m := range members {
		if _, err := m.call(&kmsg.ConsumerGroupHeartbeatRequest{MemberEpoch: -1, RebalanceTimeoutMillis: -1}); err != nil {
			return fmt.Errorf("leave: %w", err)
		}
	}
	return deleteGroups(ctx, t, []string{name})
}

// runConsumers runs the members until each has confirmed its share.
func runConsumers(ctx context.Context, members []*consumerMember) error {
	errConverged := errors.New("converged")
	ctx, cancel := context.WithTimeout(ctx, convergeTimeout)
	defer cancel()
	work, ctx := errgroup.WithContext(ctx)
	var done atomic.Int64
	for i, m := range members {
		work.Go(func() error {
			for pause, hasShare := time.Duration(i)*joinSpacing, false; wait(ctx, pause); {
				var err error
				if pause, err = m.heartbeat(); err != nil {
					return fmt.Errorf("%s: %w", m.id, err)
				}
				switch now := m.confirmed == partitionsPerMember && pause > 0; {
				case now == hasShare:
				case !now:
					hasShare = false
					done.Add(-1)
				default:
					if hasShare = true; done.Add(1) == int64(len(members)) {
						return errConverged
					}
				}
			}
			return fmt.Errorf("%d of %d members have their share: %w", done.Load(), len(members), ctx.Err())
		})
	}
	if err := work.Wait(); !errors.Is(err, errConverged) {
		return err
	}
	return nil
}

// consumerMember speaks the consumer group protocol and fetches nothing.
type consumerMember struct {
	*conn
	group, id string
	epoch     int32
	received  []kmsg.ConsumerGroupHeartbeatRequestTopic // an assignment to confirm, or nil
	confirmed int                                       // partitions
}

// heartbeat returns the time until the next one. As clients do, the member confirms a
// new assignment at once.
func (m *consumerMember) heartbeat() (time.Duration, error) {
	req := &kmsg.ConsumerGroupHeartbeatRequest{MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1, Topics: m.received}
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = sessionMillis, []string{m.group}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	resp, err := m.call(req)
	if err != nil {
		return 0, err
	}
	if m.received != nil {
		m.confirmed = 0
		for _, topic := range m.received {
			m.confirmed += len(topic.Partitions)
		}
	}
	if m.epoch, m.received = resp.MemberEpoch, nil; resp.Assignment == nil {
		return time.Duration(resp.HeartbeatIntervalMillis) * time.Millisecond, nil
	}
	m.received = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	for _, topic := range resp.Assignment.Topics {
		m.received = append(m.received, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: topic.TopicID, Partitions: topic.Partitions})
	}
	return 0, nil
}

func (m *consumerMember) call(req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, error) {
	req.Version, req.Group, req.MemberID = 1, m.group, m.id
	raw, err := m.Call(req)
	if err != nil {
		return nil, err
	}
	resp := raw.(*kmsg.ConsumerGroupHeartbeatResponse)
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}
