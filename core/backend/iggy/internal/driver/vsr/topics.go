package vsr

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// This file manages streams and topics. leader.go explains how a cluster's stale metadata is recognized.

const (
	// partitionsPerRequest is the server's limit.
	partitionsPerRequest = 1000
	// workPerPartition is how long creating or deleting a partition can occupy the server.
	workPerPartition = 40 * time.Millisecond
	// maxLostRequests is how many unanswered requests AddPartitions repeats.
	maxLostRequests = 5
)

// change sends a metadata write. partitions is how many the write creates or deletes, which extends its timeout.
func (d *Driver) change(ctx context.Context, name pool.Name, r codec.Request, partitions uint32) error {
	defer d.lists.invalidate()
	return d.version.changeMetadata(ctx, node.Request{Request: r, Lane: pool.Admin, Name: name, Work: time.Duration(partitions) * workPerPartition})
}

// Stream implements driver.Driver.
func (d *Driver) Stream(ctx context.Context, name string) (iggcon.Stream, error) {
	if err := checkNames(name); err != nil {
		return iggcon.Stream{}, err
	}
	return lookUp(ctx, d, pool.NameGetStream, codec.GetStream(name), codec.DecodeStream, ierror.ErrStreamIdNotFound)
}

// EnsureStream implements driver.Topics.
func (d *Driver) EnsureStream(ctx context.Context, name string) (iggcon.Stream, error) {
	if stream, err := d.Stream(ctx, name); !driver.IsMissing(err) {
		return stream, err
	}
	err := d.change(ctx, pool.NameCreateStream, codec.CreateStream(name), 0)
	if err != nil && driver.Code(err) != ierror.StreamNameAlreadyExistsCode {
		return iggcon.Stream{}, err
	}
	return d.Stream(ctx, name)
}

// Topics implements driver.Topics.
func (d *Driver) Topics(ctx context.Context, stream string) ([]driver.TopicInfo, error) {
	if err := checkNames(stream); err != nil {
		return nil, err
	}
	topics, err := d.listTopics(ctx, stream)
	if err != nil {
		return nil, err
	}
	infos := make([]driver.TopicInfo, len(topics))
	for i, t := range topics {
		infos[i] = d.topicInfo(t)
		infos[i].PartialCounts = d.onSomeNodes(t)
	}
	return infos, nil
}

// Topic implements driver.Topics.
func (d *Driver) Topic(ctx context.Context, t driver.Topic) (driver.TopicDetails, error) {
	topic, err := d.describe(ctx, t)
	if err == nil && d.onSomeNodes(topic) {
		err = d.gatherStatistics(ctx, t, &topic)
	}
	if err != nil {
		return driver.TopicDetails{}, err
	}
	return driver.TopicDetails{TopicInfo: d.topicInfo(topic), Partitions: topic.Partitions}, nil
}

// describe returns the topic statistics. If the topic is missing, the driver forgets what it knew about it.
func (d *Driver) describe(ctx context.Context, t driver.Topic) (codec.Topic, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return codec.Topic{}, err
	}
	topic, err := lookUp(ctx, d, pool.NameGetTopic, codec.GetTopic(t.Stream, t.Name), d.dialect.DecodeTopic, ierror.ErrTopicIdNotFound)
	if err == nil && !isMeant(t, topic) { // either the topic was recreated, or the node lags behind
		return d.describeAtLeader(ctx, t)
	}
	if driver.IsMissing(err) {
		d.forget(t)
	}
	return topic, err
}

// describeAtLeader is describe without stale results.
func (d *Driver) describeAtLeader(ctx context.Context, t driver.Topic) (codec.Topic, error) {
	body, err := d.readAtLeader(ctx, node.Request{Request: codec.GetTopic(t.Stream, t.Name), Lane: pool.Admin, Name: pool.NameGetTopic})
	if err != nil {
		return codec.Topic{}, err
	}
	if len(body) > 0 {
		if topic, err := decoded(d, body, nil, d.dialect.DecodeTopic, nil); err != nil || isMeant(t, topic) {
			return topic, err
		}
	}
	d.forget(t)
	return codec.Topic{}, ierror.ErrTopicIdNotFound
}

// isMeant reports whether a topic is the one that t names, and not another of the same name.
func isMeant(t driver.Topic, topic codec.Topic) bool {
	return t.Created == 0 || t.Created == topic.CreatedAt
}

// forget drops what is known about a topic that no longer exists.
func (d *Driver) forget(t driver.Topic) {
	d.forgetLogs(t)
	d.routes.forget(t)
}

// forgetLogs drops what the driver can learn again from the server.
func (d *Driver) forgetLogs(t driver.Topic) {
	d.emptyLogs.forget(t)
	d.logs.forget(t)
}

// CreateTopic implements driver.Topics.
func (d *Driver) CreateTopic(ctx context.Context, t driver.Topic, s driver.TopicSettings) error {
	options, err := d.optionsOf(ctx, t, s)
	if err != nil {
		return err
	}
	return d.version.createTopic(ctx, t, s.Partitions, options)
}

// optionsOf checks a new topic's name, and returns its options.
func (d *Driver) optionsOf(ctx context.Context, t driver.Topic, s driver.TopicSettings) (codec.Options, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return nil, err
	}
	// Servers of one protocol version can have different options.
	supported, err := query(ctx, d, node.NameDescribeOptions, codec.DescribeTopicOptions(), d.dialect.DecodeOptionKeys)
	if err != nil {
		return nil, err
	}
	// The write-ahead log makes a persisted send durable. A cluster confirms it sooner if no segment is written as well.
	if s.SmallSends && d.dialect == codec.V010 && d.nodes.Replicated() {
		supported = slices.DeleteFunc(supported, func(key string) bool { return key == codec.OptionSaveAfter })
	}
	options, err := createOptions(s, supported, d.needsPersisted(slices.Contains(supported, codec.OptionDurability)))
	if err == nil && d.dialect == codec.V010 { // without the option, the server's default could be fewer than all
		options = options.Uint32(codec.OptionReplicas, uint32(cmp.Or(max(int(s.Replicas), 0), len(d.nodes.Nodes()))))
	}
	return options, err
}

// createTopic creates a topic, and deletes it again if it cannot get all of its partitions.
func (d *Driver) createTopic(ctx context.Context, t driver.Topic, partitions uint32, options codec.Options) error {
	first := min(partitions, partitionsPerRequest)
	began := time.Now()
	err := d.change(ctx, pool.NameCreateTopic, codec.CreateTopic(t.Stream, t.Name, first, options), first)
	if err != nil {
		return err
	}
	d.logs.created(t, began)
	if err = d.grow(ctx, t, first, partitions); err == nil {
		err = d.version.awaitReplaced(ctx, t, 0, partitions)
	}
	if err != nil {
		return d.undoCreate(ctx, t, err)
	}
	return nil
}

// undoCreate deletes a topic whose partitions are not all ready.
func (d *Driver) undoCreate(ctx context.Context, t driver.Topic, cause error) error {
	if err := d.DeleteTopic(context.WithoutCancel(ctx), t); err != nil && !driver.IsMissing(err) {
		return fmt.Errorf("topic %s of stream %s was left incomplete (%w): %w", t.Name, t.Stream, err, cause)
	}
	// The topic is gone, so the unanswered request has left nothing that the caller would have to settle.
	if u := driver.AsUnanswered(cause); u != nil {
		return driver.Unavailable(u.Cause)
	}
	return cause
}

// AddPartitions implements driver.Topics.
func (d *Driver) AddPartitions(ctx context.Context, t driver.Topic, count uint32) error {
	return d.version.addPartitions(ctx, t, count)
}

// addPartitions counts a topic's partitions, and adds count more.
func (d *Driver) addPartitions(ctx context.Context, t driver.Topic, count uint32) error {
	topic, err := d.describe(ctx, t)
	if err != nil {
		return err
	}
	have, want := topic.PartitionsCount, topic.PartitionsCount+count
	if err := d.grow(ctx, t, have, want); err != nil {
		return err
	}
	return d.version.awaitReplaced(ctx, t, have, want)
}

// grow adds partitions until the topic has want of them. After an unanswered request, it waits for the outcome and
// counts the partitions again.
func (d *Driver) grow(ctx context.Context, t driver.Topic, have, want uint32) error {
	for lost := 0; have < want; {
		count := min(want-have, partitionsPerRequest)
		err := d.change(ctx, pool.NameCreatePartitions, codec.CreatePartitions(t.Stream, t.Name, count), count)
		if err == nil {
			have += count
			continue
		}
		u := driver.AsUnanswered(err)
		lost++
		if u == nil || lost > maxLostRequests {
			return err
		}
		if settling := u.Settle(ctx); settling != nil {
			return errors.Join(err, settling)
		}
		topic, err := d.describe(ctx, t)
		if err != nil {
			return err
		}
		have = topic.PartitionsCount
	}
	return nil
}

// UpdateTopic implements driver.Topics.
func (d *Driver) UpdateTopic(ctx context.Context, t driver.Topic, r driver.Retention) error {
	topic, err := d.describe(ctx, t)
	if err != nil {
		return err
	}
	return d.change(ctx, pool.NameUpdateTopic, d.dialect.UpdateTopic(t.Stream, t.Name, retentionOptions(r, d.topicInfo(topic).MinSize)), 0)
}

// DeleteTopic implements driver.Topics.
func (d *Driver) DeleteTopic(ctx context.Context, t driver.Topic) error {
	topic, err := d.describe(ctx, t)
	if err != nil {
		return err
	}
	err = d.change(ctx, pool.NameDeleteTopic, codec.DeleteTopic(t.Stream, t.Name), topic.PartitionsCount)
	switch {
	case err == nil, driver.IsMissing(err):
		d.forget(t)
	case driver.AsUnanswered(err) != nil: // the topic may still exist, so keep its incarnations
		d.forgetLogs(t)
	}
	return err
}

// DeleteSegments implements driver.Segments. The server removes the files shortly after
// it has responded. It deletes nothing if the last message to be deleted has offset 0.
func (d *Driver) DeleteSegments(ctx context.Context, t driver.Topic, partition, count uint32) error {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return err
	}
	return d.change(ctx, node.NameDeleteSegments, codec.DeleteSegments(t.Stream, t.Name, partition, count), 0)
}

// DeleteStream implements driver.Driver. Deleting the topics first drops what the driver knows of them.
func (d *Driver) DeleteStream(ctx context.Context, name string) error {
	topics, err := d.Topics(ctx, name)
	if err != nil {
		return err
	}
	for _, t := range topics {
		if err := d.DeleteTopic(ctx, driver.Topic{Stream: name, Name: t.Name}); err != nil && !driver.IsMissing(err) {
			return err
		}
	}
	return d.change(ctx, pool.NameDeleteStream, codec.DeleteStream(name), 0)
}

// StreamNames implements driver.Driver.
func (d *Driver) StreamNames(ctx context.Context) ([]string, error) {
	body, err := d.readAtLeader(ctx, node.Request{Request: codec.GetStreams(), Lane: pool.Admin, Name: pool.NameGetStreams})
	return decoded(d, body, err, d.dialect.DecodeStreamNames, nil)
}
