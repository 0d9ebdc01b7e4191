// Package provision gives the target topics, configs, ACLs, quotas and users like the source's. A mirror is a target
// topic that keeps the source's offsets. To finish a topic, or to promote a mirror, is to open it to producers.
// The package also creates the state topic, in which runs store their progress on the target.
//
// These invariants hold:
//
//  1. Every change retries, and succeeds if it was already made.
//  2. A change of a mirror names its source, so that the target refuses it after a promotion.
//  3. A topic accepts what its source accepts. It gets the source's overrides, and the source's
//     defaults where the target's differ. That includes limits that an older source has no config for.
//  4. Only [Target.Apply] removes anything.
//  5. Changing the ACLs takes several steps. If the target denied a request before the changes, and the source denies it
//     too, the target does not allow it in between.
package provision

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

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Target changes the target of a pair.
type Target struct{ Pair *pair.Pair }

// CreateTopic creates a topic unless it exists. created is false if it did exist, perhaps from an earlier attempt whose
// response was lost. It may then have other partitions and configs.
func (t Target) CreateTopic(ctx context.Context, name string, partitions int, c cluster.Configs) (created bool, err error) {
	err = t.Pair.Target.Retry(ctx, func() error {
		responses, err := t.Pair.Target.Admin.CreateTopics(ctx, int32(partitions&math.MaxInt32), t.Pair.Options.ReplicationFactor, c.Pointers(), name)
		if err != nil || errors.Is(responses[name].Err, kerr.TopicAlreadyExists) {
			return err
		}
		created = responses[name].Err == nil
		return cluster.PermanentIfFull(cluster.Explained(responses[name].Err, responses[name].ErrMessage))
	})
	return created, err
}

// GrowTopic adds partitions. Unless source is empty, the topic must still be a mirror of it.
func (t Target) GrowTopic(ctx context.Context, name, source string, partitions int) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics = []kmsg.CreatePartitionsRequestTopic{{Topic: name, Count: int32(partitions & math.MaxInt32)}}
	mirror.Mark(&req.Topics[0].UnknownTags, source)
	return t.Pair.Target.RetryTopic(ctx, name, func() error {
		grown, err := req.RequestWith(ctx, t.Pair.Target.Client)
		if err != nil || len(grown.Topics) == 0 {
			return cmp.Or(err, error(kerr.UnknownServerError))
		}
		if grown.Topics[0].ErrorCode == kerr.InvalidPartitions.Code { // an earlier attempt may have added them
			if target, err := t.Pair.Target.Metadata(ctx); err != nil || len(target.Topics[name].Leaders) >= partitions {
				return err
			}
		}
		return cluster.PermanentIfFull(cluster.ResponseError(grown.Topics[0].ErrorCode, grown.Topics[0].ErrorMessage))
	})
}

// AlterTopic changes a topic's configs.
func (t Target) AlterTopic(ctx context.Context, name string, changes []kadm.AlterConfig) error {
	return t.Pair.Target.RetryTopic(ctx, name, func() error {
		responses, err := t.Pair.Target.Admin.AlterTopicConfigs(ctx, changes, name)
		if err != nil {
			return err
		}
		altered, err := responses.On(name, nil)
		if err != nil {
			return err
		}
		return cluster.Explained(altered.Err, altered.ErrMessage)
	})
}

// AwaitTopics returns the target's metadata once it shows topics with at least the given partitions.
func (t Target) AwaitTopics(ctx context.Context, partitions map[string]int) (target cluster.Metadata, err error) {
	err = t.Pair.Target.Retry(ctx, func() error {
		if target, err = t.Pair.Target.Metadata(ctx); err != nil {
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

// StateConfigs returns the configs of the state topic, whose records must never expire.
func (t Target) StateConfigs() cluster.Configs {
	c := cluster.Configs{cleanupPolicy: "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	if t.Pair.SameOffsets() {
		// With mirrors, a run now and then stores the whole state in one large record, and deletes the records before
		// it. That frees only whole segments, so their size is limited.
		c[MaxMessageBytes], c["segment.bytes"] = permissiveConfigs[MaxMessageBytes], strconv.Itoa(128<<20)
		c["flush.messages"] = "1" // promote needs the state after a power failure of both sides
	}
	return c
}

// CreateState creates the state topic if it is missing, and reads it.
func (t Target) CreateState(ctx context.Context) error {
	if t.Pair.StateLog != nil {
		return nil
	}
	name := t.Pair.Options.StateTopic
	if _, err := t.CreateTopic(ctx, name, 1, t.StateConfigs()); err != nil {
		return fmt.Errorf("creating the state topic %s: %w", name, err)
	}
	target, err := t.AwaitTopics(ctx, map[string]int{name: 1})
	if err != nil {
		return err
	}
	return t.Pair.ReadState(ctx, target)
}
