package inspect

import (
	"context"
	"slices"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file names the topics of a cluster that stop although a quorum of its nodes runs.

// safeReplicas is the least number of replicas with which a topic survives the loss of a node.
const safeReplicas = 3

// CheckRestarts names the topics that stop if one node of a cluster restarts while another is down.
func (i Inspector) CheckRestarts(ctx context.Context) {
	nodes := len(i.nodes())
	if nodes == 0 {
		return
	}
	const consequence = " if an Iggy node restarts while another is down; "
	newest, found := journal.NewestTopic(i.topicsOf(ctx, i.InternalStream))
	if found && (newest.DistrustsRestarts() || newest.HasFewerReplicas(nodes)) {
		i.warn("the internal stream lacks consumer_offset_durability=persisted or a replica on each node, so every topic can stop"+consequence+
			"replace all gateways with this version, which rewrites the stream when it takes it over", zap.String("stream", i.InternalStream))
	}

	// Each candidate for a stream of bases is looked up in this list, which saves a request for each topic.
	streams, err := i.Server.StreamNames(ctx)
	if err != nil {
		i.note("the bases of rewritten topics could not be checked for consumer_offset_durability=persisted; check again, as a user with the permission read_streams", zap.Error(err))
	}
	var topics, withBases []string
	for _, stream := range i.Names.Streams() {
		for _, t := range i.topicsOf(ctx, stream) {
			if t.DistrustsRestarts() {
				topics = append(topics, stream+"/"+t.Name)
			}
			if slices.ContainsFunc(i.basesOf(ctx, t, streams), driver.TopicInfo.DistrustsRestarts) {
				withBases = append(withBases, stream+"/"+t.Name)
			}
		}
	}
	if topics != nil {
		i.warn("some topics lack durability=persisted or consumer_offset_durability=persisted, so they stop"+consequence+
			"both are fixed when a topic is created, so copy each to a new topic that the gateway creates", list("topics_that_need_all_nodes", topics))
	}
	if withBases != nil {
		i.warn("the bases of some rewritten topics lack consumer_offset_durability=persisted, so their older records cannot be read"+consequence+
			"a partition's next rewrite adds the option, and until then, restart a node only while the others run", list("topics_with_earlier_bases", withBases))
	}
}

// basesOf lists the bases of a topic. streams are the names of all streams.
func (i Inspector) basesOf(ctx context.Context, t driver.TopicInfo, streams []string) []driver.TopicInfo {
	for _, format := range []string{topicconfig.FormatRecord, topicconfig.FormatBatch} {
		if stream := catalog.BaseStreamOf(t.CreatedAt, t.Id, format); slices.Contains(streams, stream) {
			return i.topicsOf(ctx, stream)
		}
	}
	return nil
}

// CheckReplicas names the topics of a cluster that have too few replicas to survive the loss of a node.
func (i Inspector) CheckReplicas(ctx context.Context) {
	if i.nodes() == nil {
		return
	}
	var few []string
	for _, stream := range i.Names.Streams() {
		for _, t := range i.topicsOf(ctx, stream) {
			if name, err := i.Names.KafkaName(driver.Topic{Stream: stream, Name: t.Name}); err == nil && t.HasFewerReplicas(safeReplicas) {
				few = append(few, name)
			}
		}
	}
	if few != nil {
		i.warn("some topics have fewer than three copies, so each of their partitions stops when one of its Iggy nodes does, "+
			"and a single copy is lost with its disk; "+
			"the replication factor is fixed when a topic is created, so copy each to a new topic with a factor of 3", list("topics_with_few_copies", few))
	}
}
