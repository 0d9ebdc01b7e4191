package doctor

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

// flushOnIggy returns a warning that lists the topics whose flush settings the Iggy backend cannot
// honor. The last two arguments of found are the problem and its remedy.
func flushOnIggy(ctx context.Context, admin *kadm.Client, topics []string) []Finding {
	const check = "flush"
	if len(topics) == 0 {
		return nil
	}
	described, err := admin.DescribeTopicConfigs(ctx, topics...)
	if err != nil {
		return []Finding{found(check, Note, "cannot check topics for flush settings, which have no effect with Iggy: "+err.Error(),
			"authenticate as a user with DESCRIBE_CONFIGS on the topics")}
	}
	var flushing []string
	for _, topic := range described {
		if slices.ContainsFunc(topic.Configs, asksForFlush) && !ofRegistry(topic) {
			flushing = append(flushing, topic.Name)
		}
	}
	if flushing == nil {
		return nil
	}
	slices.Sort(flushing)
	return []Finding{found(check, Warn,
		fmt.Sprintf("flush.messages and flush.ms have no effect with Iggy, except when a topic is created on Iggy 0.9 or later, and are set on: %s", strings.Join(flushing, ", ")),
		"on Iggy 0.8, set system.partition.enforce_fsync = true and messages_required_to_save = 1 in the server; "+
			"on Iggy 0.9 or later, create the topics with these configs or with iggy.durability: fsync; then remove these topic configs")}
}

// isStateTopic reports whether a topic holds the state of a replica or a migration. Such a topic is created with
// flush.messages, so it is synced wherever Iggy can sync a single topic, and needs no warning.
func (s Setup) isStateTopic(name string) bool {
	return name == mirror.DefaultStateTopic || name == s.StateTopic
}

// ofRegistry reports whether a topic may be that of the built-in schema registry, which sets
// flush.messages only when it creates the topic, on Iggy 0.9 or later.
func ofRegistry(topic kadm.ResourceConfig) bool {
	return topic.Name == store.TopicName &&
		slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
			return c.Key == topicconfig.Format && c.MaybeValue() == topicconfig.FormatBatch
		})
}

// asksForFlush reports whether c sets flush.messages or flush.ms below Kafka's default,
// math.MaxInt64, which means never to flush.
func asksForFlush(c kadm.Config) bool {
	n, err := strconv.ParseInt(strings.TrimSpace(c.MaybeValue()), 10, 64)
	return (c.Key == "flush.messages" || c.Key == "flush.ms") && err == nil && n < math.MaxInt64
}
