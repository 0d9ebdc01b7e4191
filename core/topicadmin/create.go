package topicadmin

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/cluster"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/core/topicname"
)

// This file validates and creates the topics that a client asks for, with CreateTopics or as the internal topics of a streams group.

// Creator creates the topics of one request.
type Creator struct {
	topics  backend.Topics
	catalog *topicconfig.Catalog
	node    *settings.Node
	cfg     settings.Topics
	// collisions finds names that differ only in dots and underscores. As in Kafka, it looks only at the topics from
	// before the request, so two topics of one request may collide with each other.
	collisions Collisions
	created    map[string]bool // the [topicname.Key] of each topic that the request has created
}

// NewCreator returns a creator for one request.
func NewCreator(topics backend.Topics, catalog *topicconfig.Catalog, node *settings.Node, cfg settings.Topics) *Creator {
	return &Creator{
		topics: topics, catalog: catalog, node: node, cfg: cfg,
		collisions: Collisions{Topics: topics}, created: map[string]bool{},
	}
}

// Create creates a topic, given the overrides that [Creator.Check] returned for it.
func (c *Creator) Create(ctx context.Context, t *kmsg.CreateTopicsRequestTopic, overrides map[string]string) (backend.Topic, Fault) {
	ctx = backend.WithReplicationFactor(ctx, min(t.ReplicationFactor, c.replicas()))
	key := topicname.Key(t.Topic)
	topic, err := c.topics.CreateTopic(ctx, backend.NewTopic{
		Name: t.Topic, Partitions: c.Partitions(t), Overrides: overrides, RefuseCollision: !c.created[key],
	})
	switch {
	case errors.Is(err, backend.ErrTopicCollides): // another request has created that topic since Check
		current := Collisions{Topics: c.topics}
		other, _ := current.Find(ctx, t.Topic) // only for the message
		return topic, collides(t.Topic, cmp.Or(other, "(unknown)"))
	case err != nil:
		return topic, failed(t.Topic, err)
	}
	c.created[key] = true
	leaders := Reassignment{}
	for _, a := range t.ReplicaAssignment {
		leaders.AddNew(c.topics, backend.Partition{Topic: topic.ID, Index: a.Partition}, a.Replicas)
	}
	return topic, leaders.Apply(ctx, c.topics)
}

// Preview returns the topic that Create would return, with a random ID.
func (c *Creator) Preview(t *kmsg.CreateTopicsRequestTopic, overrides map[string]string) backend.Topic {
	topic := backend.Topic{Name: t.Topic, ID: uuid.New(), Partitions: c.Partitions(t), Overrides: overrides}
	if formats, ok := backend.As[backend.TopicFormats](c.topics); ok && overrides[topicconfig.Format] == "" {
		format, _ := formats.NewTopicFormat(overrides) // Check has reported the error
		topic.Overrides = topicconfig.WithFormat(overrides, format)
		topic.Undeclared = []string{topicconfig.Format}
	}
	return topic
}

// Partitions returns the number of partitions that a topic would get.
func (c *Creator) Partitions(t *kmsg.CreateTopicsRequestTopic) int32 {
	switch {
	case len(t.ReplicaAssignment) > 0:
		return int32(len(t.ReplicaAssignment)) // #nosec G115 -- below the number of entries in a frame
	case t.NumPartitions == -1:
		return c.cfg.DefaultPartitions
	}
	return t.NumPartitions
}

// Check returns the config overrides of a topic, or its first error.
func (c *Creator) Check(ctx context.Context, t *kmsg.CreateTopicsRequestTopic) (map[string]string, Fault) {
	if fault := Expired(ctx); !fault.OK() {
		return nil, fault
	}
	if fault := c.name(ctx, t.Topic); !fault.OK() {
		return nil, fault
	}
	overrides, fault := c.configs(t)
	if !fault.OK() {
		return nil, fault
	}
	if len(t.ReplicaAssignment) > 0 {
		return overrides, c.assignment(t)
	}
	return overrides, c.counts(t)
}

func (c *Creator) name(ctx context.Context, name string) Fault {
	if err := topicname.Check(name); err != nil {
		return Refuse(kerr.InvalidTopicException, "%v", err)
	}
	_, err := c.topics.Topic(ctx, name)
	switch {
	case err == nil:
		return failed(name, backend.ErrTopicExists)
	case !errors.Is(err, backend.ErrUnknownTopic):
		return failed(name, err)
	case topicname.Reserved(name):
		return Refuse(kerr.InvalidRequest, "Creation of internal topic %s is prohibited.", name)
	}
	other, err := c.collisions.Find(ctx, name)
	switch {
	case err != nil:
		return failed(name, err)
	case other != "":
		return collides(name, other)
	}
	return Fault{}
}

func collides(name, existing string) Fault {
	return Refuse(kerr.InvalidTopicException, "Topic '%s' collides with existing topic: %s", name, existing)
}

// configs returns the configs as overrides. Of a config that is given twice the
// last counts.
func (c *Creator) configs(t *kmsg.CreateTopicsRequestTopic) (map[string]string, Fault) {
	overrides := make(map[string]string, len(t.Configs))
	var nulls []string
	for _, config := range t.Configs {
		if config.Value == nil {
			nulls = append(nulls, config.Name)
			continue
		}
		overrides[config.Name] = *config.Value
	}
	if len(nulls) > 0 {
		return nil, Refuse(kerr.InvalidConfig, "Null value not supported for topic configs: %s", strings.Join(nulls, ","))
	}
	if err := c.catalog.ValidateAll(overrides); err != nil {
		return nil, Refuse(kerr.InvalidConfig, "%v", err)
	}
	if _, ok := backend.As[backend.Mirrors](c.topics); !ok && overrides[topicconfig.MirrorSource] != "" {
		return nil, Refuse(kerr.InvalidConfig, "This storage backend does not support mirror topics (%s).", topicconfig.MirrorSource)
	}
	if formats, ok := backend.As[backend.TopicFormats](c.topics); ok {
		_, err := formats.NewTopicFormat(overrides)
		return overrides, Failed(err)
	}
	return overrides, Fault{}
}

// assignment checks a manual assignment, which also gives the counts.
func (c *Creator) assignment(t *kmsg.CreateTopicsRequestTopic) Fault {
	switch {
	case t.ReplicationFactor != -1:
		return Refuse(kerr.InvalidRequest, "A manual partition assignment was specified, but replication factor was not set to -1.")
	case t.NumPartitions != -1:
		return Refuse(kerr.InvalidRequest, "A manual partition assignment was specified, but numPartitions was not set to -1.")
	}
	indexes := make([]int32, 0, len(t.ReplicaAssignment))
	for _, a := range t.ReplicaAssignment {
		if fault := CheckAssignment(c.topics, c.node.ID, a.Replicas, c.cfg); !fault.OK() {
			return fault
		}
		indexes = append(indexes, a.Partition)
	}
	slices.Sort(indexes)
	for i, index := range indexes {
		switch {
		case i > 0 && index == indexes[i-1]:
			return Refuse(kerr.InvalidReplicaAssignment, "Found multiple manual partition assignments for partition %d", index)
		case int(index) != i:
			return Refuse(kerr.InvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
	}
	return Fault{}
}

// ReplicationFactor returns the replication factor to report for a new topic. With validate_only, the backend does not
// know the topic, so the result is the factor that the topic would get.
func (c *Creator) ReplicationFactor(topic uuid.UUID, requested int16) int16 {
	if r, ok := backend.As[backend.Replication](c.topics); ok {
		switch actual, perTopic := r.ReplicationFactor(topic); {
		case actual > 0:
			return actual
		case perTopic && requested > 0:
			return min(requested, c.replicas())
		}
	}
	return c.replicas()
}

// replicas returns how many copies of a partition the backend can store.
func (c *Creator) replicas() int16 {
	return int16(min(copiesOf(c.topics, uuid.Nil), math.MaxInt16)) // #nosec G115 -- clamped
}

// counts checks the numbers of partitions and replicas.
func (c *Creator) counts(t *kmsg.CreateTopicsRequestTopic) Fault {
	switch replicas := c.replicas(); {
	case t.ReplicationFactor < -1 || t.ReplicationFactor == 0:
		return Refuse(kerr.InvalidReplicationFactor, "Replication factor must be larger than 0, or -1 to use the default value.")
	case t.NumPartitions < -1 || t.NumPartitions == 0:
		return Refuse(kerr.InvalidPartitions, "Number of partitions was set to an invalid non-positive value.")
	case c.cfg.AcceptAnyReplicationFactor:
	case t.ReplicationFactor > replicas && replicas > 1:
		return Refuse(kerr.InvalidReplicationFactor,
			"Unable to replicate the partition %d time(s): The target replication factor of %[1]d cannot be reached because the storage cluster has only %d nodes. %s",
			t.ReplicationFactor, replicas, ReplicationHint)
	case t.ReplicationFactor > replicas && cluster.GatewaysOf(c.topics) != nil:
		return Refuse(kerr.InvalidReplicationFactor,
			"Unable to replicate the partition %d time(s): Gateways store no replicas, and the storage cluster has only 1 node. %s",
			t.ReplicationFactor, ReplicationHint)
	case t.ReplicationFactor > replicas:
		return Refuse(kerr.InvalidReplicationFactor,
			"Unable to replicate the partition %d time(s): The target replication factor of %[1]d cannot be reached because only 1 broker(s) are registered. %s",
			t.ReplicationFactor, ReplicationHint)
	}
	return Fault{}
}

// failed is the fault for an error of the backend.
func failed(name string, err error) Fault {
	if errors.Is(err, backend.ErrTopicExists) {
		return Refuse(kerr.TopicAlreadyExists, "Topic '%s' already exists.", name)
	}
	fault := Failed(err)
	if why := errcode.Reason(err); why != "" && fault.Message == nil {
		fault.Message = new("Topic '" + name + "' is not ready: " + why + ".")
	}
	return fault
}
