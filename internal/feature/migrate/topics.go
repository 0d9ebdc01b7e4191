package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/common/mirror"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// These functions change topics on the target. They retry, and succeed if the change was already made.

// createTopic reports whether it is certain that the topic has the given partitions and configs.
func (m *Migration) createTopic(ctx context.Context, name string, partitions int, c configs) (created bool, err error) {
	err = m.target.Retry(ctx, func() error {
		responses, err := m.target.Admin.CreateTopics(ctx, int32(partitions&math.MaxInt32), m.options.ReplicationFactor, c.pointers(), name)
		if err != nil || errors.Is(responses[name].Err, kerr.TopicAlreadyExists) {
			return err
		}
		created = responses[name].Err == nil
		return refusal(responses[name].Err, responses[name].ErrMessage)
	})
	return created, err
}

// growTopic adds partitions. Unless source is empty, the topic must still be a mirror of it.
func (m *Migration) growTopic(ctx context.Context, name, source string, partitions int) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: int32(partitions & math.MaxInt32)}}
	mirror.Mark(&req.Topics[0].UnknownTags, source)
	return m.target.RetryTopic(ctx, name, func() error {
		grown, err := req.RequestWith(ctx, m.target.Client)
		if err != nil || len(grown.Topics) == 0 {
			return cmp.Or(err, error(kerr.UnknownServerError))
		}
		if grown.Topics[0].ErrorCode == kerr.InvalidPartitions.Code {
			if target, err := m.target.Metadata(ctx); err != nil || len(target.Topics[name].Leaders) >= partitions {
				return err
			}
		}
		return cluster.Refusal(grown.Topics[0].ErrorCode, grown.Topics[0].ErrorMessage)
	})
}

func (m *Migration) alterTopic(ctx context.Context, name string, changes []kadm.AlterConfig) error {
	return m.target.RetryTopic(ctx, name, func() error {
		responses, err := m.target.Admin.AlterTopicConfigs(ctx, changes, name)
		if err != nil {
			return err
		}
		altered, err := responses.On(name, nil)
		if err != nil {
			return err
		}
		return refusal(altered.Err, altered.ErrMessage)
	})
}

// awaitTopics returns the target's metadata once it shows topics with at least the given partitions.
func (m *Migration) awaitTopics(ctx context.Context, partitions map[string]int) (target cluster.Metadata, err error) {
	err = m.target.Retry(ctx, func() error {
		if target, err = m.target.Metadata(ctx); err != nil {
			return err
		}
		for name, n := range partitions {
			if len(target.Topics[name].Leaders) < n {
				return fmt.Errorf("the new partitions of %s do not appear: %w", name, cluster.ErrAgain)
			}
		}
		return nil
	})
	return target, err
}

// createState creates the state topic if it is missing, and reads it.
func (m *Migration) createState(ctx context.Context) error {
	if m.log != nil {
		return nil
	}
	name := m.options.StateTopic
	c := configs{cleanupPolicy: "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	if m.same() {
		// A snapshot is one record, and the space before it is freed in whole segments.
		c[maxMessageBytes], c["segment.bytes"] = held[maxMessageBytes], strconv.Itoa(128<<20)
		c["flush.messages"] = "1" // promote needs the state after a power failure of both sides
	}
	if _, err := m.createTopic(ctx, name, 1, c); err != nil {
		return fmt.Errorf("creating the state topic %s: %w", name, err)
	}
	target, err := m.awaitTopics(ctx, map[string]int{name: 1})
	if err != nil {
		return err
	}
	return m.readState(ctx, target)
}
