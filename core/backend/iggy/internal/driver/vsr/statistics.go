package vsr

import (
	"context"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// A topic of server 0.10 can be stored on only some nodes of a cluster. The statistics of a partition may be zero at a
// node that does not store it.

// onSomeNodes reports whether a node may lack some of a topic's partitions.
func (d *Driver) onSomeNodes(t codec.Topic) bool {
	return d.dialect == codec.V010 && t.Storage.Replicas > 0 && int(t.Storage.Replicas) < len(d.nodes.Nodes())
}

// describeAt returns one node's topic statistics. The node must have reached the given position in the metadata log,
// where 0 means any. The result has no partitions if the node lacks the topic.
func (d *Driver) describeAt(ctx context.Context, n *cluster.Node, t driver.Topic, position uint64) (codec.Topic, error) {
	request := node.Request{Request: codec.GetTopic(t.Stream, t.Name), Lane: pool.Admin, Name: pool.NameGetTopic}
	request.Command.Context = frame.Context{MetadataOp: position}
	body, err := d.attempt(ctx, n, metadata, request)
	if err != nil || len(body) == 0 {
		return codec.Topic{}, err
	}
	return decoded(d, body, nil, d.dialect.DecodeTopic, nil)
}

func statisticsOf(t codec.Topic, id uint32) (stats iggcon.PartitionContract, ok bool) {
	if i := slices.IndexFunc(t.Partitions, func(stats iggcon.PartitionContract) bool { return stats.Id == id }); i >= 0 {
		return t.Partitions[i], true
	}
	return stats, false
}

// statisticsAtPrimary asks a node that certainly stores a partition.
func (d server010) statisticsAtPrimary(ctx context.Context, p partition) (iggcon.PartitionContract, error) {
	r, err := d.routeOf(ctx, d.routes.of(p.topic), p)
	if err != nil {
		return iggcon.PartitionContract{}, err
	}
	topic, err := d.describeAt(ctx, r.primary, p.topic, r.MetadataOp)
	stats, ok := statisticsOf(topic, p.id)
	if err == nil && !ok {
		err = driver.Unavailable(errStale)
	}
	return stats, err
}

// gatherStatistics completes the statistics of a topic that is stored on only some nodes. It gives each partition the
// most advanced statistics that any node reports. It skips the nodes that do not respond, so that their partitions do
// not hold up the others.
func (d *Driver) gatherStatistics(ctx context.Context, t driver.Topic, topic *codec.Topic) error {
	for _, n := range d.nodes.Nodes() {
		if !n.Reachable() {
			continue
		}
		local, err := d.describeAt(ctx, n, t, 0)
		if err != nil || local.CreatedAt != topic.CreatedAt {
			continue
		}
		for i := range min(len(local.Partitions), len(topic.Partitions)) {
			seen, best := local.Partitions[i], &topic.Partitions[i]
			ahead := seen.CurrentOffset > best.CurrentOffset || seen.CurrentOffset == best.CurrentOffset && seen.MessagesCount > best.MessagesCount
			if ahead && seen.Id == best.Id && local.Incarnations[i] == topic.Incarnations[i] {
				*best = seen
			}
		}
	}
	topic.Size, topic.MessagesCount = 0, 0
	for _, stats := range topic.Partitions {
		topic.Size += stats.SizeBytes
		topic.MessagesCount += stats.MessagesCount
	}
	return ctx.Err()
}
