package selftest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// refused checks that a request fails in the expected way.
func refused(ctx context.Context, what string, expected func(error) bool, request func() error) error {
	return eventually(ctx, func() error {
		switch err := request(); {
		case err == nil:
			return fmt.Errorf("%s succeeded", what)
		case !expected(err):
			return fmt.Errorf("%s: %w", what, err)
		}
		return nil
	})
}

func hasCode(code ierror.Code) func(error) bool {
	return func(err error) bool { return driver.Code(err) == code }
}

func checkTopics(ctx context.Context, s *scratch) error {
	retention := driver.Retention{Expiry: iggcon.Duration(time.Hour / time.Microsecond), MaxSize: 1 << 40}
	return steps(
		func() error {
			return refused(ctx, "creating it again", hasCode(ierror.TopicNameAlreadyExistsCode), func() error { return s.server.CreateTopic(ctx, s.topic, s.settings()) })
		},
		func() error { return s.server.UpdateTopic(ctx, s.topic, retention) },
		func() error { return s.server.AddPartitions(ctx, s.topic, 1) },
		func() error {
			return eventually(ctx, func() error {
				topics, err := s.server.Topics(ctx, s.topic.Stream)
				if err == nil && !slices.ContainsFunc(topics, func(t driver.TopicInfo) bool {
					return t.Name == s.topic.Name && t.PartitionsCount == partitions+1 && t.MessageExpiry == retention.Expiry && t.MaxTopicSize == retention.MaxSize
				}) {
					return notYet("the list of topics does not show the new retention and partition count")
				}
				return err
			})
		},
	)
}

func checkDurability(ctx context.Context, s *scratch) error {
	details, err := s.describe(ctx)
	if err == nil && details.Durability < max(s.durability, driver.DurabilityWritten) {
		return errors.New("the topic's options do not protect acknowledged records as iggy.durability promises")
	}
	if details.UnsyncedOffsets {
		return errors.New("the server offers to sync consumer offsets, but the topic does not")
	}
	return err
}

func checkMissing(ctx context.Context, s *scratch) error {
	other := *s
	other.topic.Name = "no-such-topic"
	for _, c := range []struct {
		what      string
		at        *scratch
		partition uint32
		expected  func(error) bool
	}{{"topic", &other, 0, driver.IsMissing}, {"partition", s, partitions, hasCode(ierror.PartitionNotFoundCode)}} {
		poll := func() error { _, err := c.at.tryPoll(ctx, c.partition, iggcon.FirstPollingStrategy(), 1); return err }
		if err := refused(ctx, "a poll of a missing "+c.what, c.expected, poll); err != nil {
			return err
		}
		if s.server.Capabilities().Cluster != nil {
			continue // a node that is not the primary only asks for another try
		}
		send := func() error { _, err := c.at.trySend(ctx, c.partition, payloads("a")...); return err }
		if err := refused(ctx, "a send to a missing "+c.what, c.expected, send); err != nil {
			return err
		}
	}
	return nil
}

func checkStatistics(ctx context.Context, s *scratch) error {
	if err := s.send(ctx, 0, payloads("a", "b", "c")...); err != nil {
		return err
	}
	return eventually(ctx, func() error {
		details, err := s.server.Topic(ctx, s.topic)
		if err == nil && !slices.ContainsFunc(details.Partitions, func(p iggcon.PartitionContract) bool {
			return p.Id == 0 && p.MessagesCount == 3 && p.CurrentOffset == 2
		}) {
			return notYet(fmt.Sprintf("after 3 messages the partitions are %+v", details.Partitions))
		}
		return err
	})
}

func checkRecreation(ctx context.Context, s *scratch) error {
	old, err := s.describe(ctx)
	return steps(
		func() error { return err },
		func() error { return s.send(ctx, 0, payloads("a", "b")...) },
		func() error { return s.server.DeleteTopic(ctx, s.topic) },
		func() error { return s.create(ctx) },
		func() error { return s.expect(ctx, iggcon.FirstPollingStrategy(), wholeLog, response{current: 0}) },
		func() error { return s.send(ctx, 0, payloads("c")...) },
		func() error {
			return s.expect(ctx, iggcon.FirstPollingStrategy(), wholeLog, response{current: 0, offsets: []uint64{0}})
		},
		func() error {
			return eventually(ctx, func() error {
				details, err := s.server.Topic(ctx, s.topic)
				if err == nil && details.CreatedAt <= old.CreatedAt {
					return notYet("the new topic's creation time is not after the old one's")
				}
				return err
			})
		},
	)
}

func checkReplicas(ctx context.Context, s *scratch) error {
	single := *s
	single.topic.Name, single.replicas = "single-replica", 1
	return steps(
		func() error { return single.create(ctx) },
		func() error {
			details, err := single.describe(ctx)
			if err == nil && details.Replicas != 1 {
				return fmt.Errorf("the topic has %d replicas", details.Replicas)
			}
			return err
		},
		func() error { return single.send(ctx, 0, payloads("a", "b")...) },
		func() error {
			return single.expect(ctx, iggcon.FirstPollingStrategy(), wholeLog, response{current: 1, offsets: []uint64{0, 1}})
		},
	)
}
