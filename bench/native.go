package main

import (
	"context"
	"errors"
	"fmt"

	iggy "github.com/apache/iggy/foreign/go/client"
	"github.com/apache/iggy/foreign/go/client/tcp"
	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// This file reaches Iggy 0.10 without a gateway, through Iggy's Go SDK.

// iggyStream is the stream that has a target's topics.
type iggyStream struct {
	address, name string
	synced        bool // the topics that bench creates in it are persisted
}

// nativeTopic is a session of Iggy's SDK that works on one topic. It has one request in flight.
type nativeTopic struct {
	iggcon.Client
	stream, topic iggcon.Identifier
}

func (s *iggyStream) login(ctx context.Context) (iggcon.Client, error) {
	c, err := iggy.NewIggyClient(iggy.WithTcp(tcp.WithServerAddress(s.address)))
	if err != nil {
		return nil, err
	}
	if err = c.Connect(ctx); err == nil {
		_, err = c.LoginUser(ctx, iggyUser, iggyPassword)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("log in to Iggy 0.10: %w", err), c.Close())
	}
	return c, nil
}

func (s *iggyStream) create(ctx context.Context) error {
	c, err := s.login(ctx)
	if err != nil {
		return err
	}
	_, err = c.CreateStream(ctx, s.name, nil)
	return errors.Join(err, c.Close())
}

func (s *iggyStream) open(ctx context.Context, topic string) (*nativeTopic, error) {
	streamID, streamErr := iggcon.NewIdentifier(s.name)
	topicID, topicErr := iggcon.NewIdentifier(topic)
	if err := errors.Join(streamErr, topicErr); err != nil {
		return nil, err
	}
	c, err := s.login(ctx)
	if err != nil {
		return nil, err
	}
	return &nativeTopic{Client: c, stream: streamID, topic: topicID}, nil
}

// createTopic creates a topic that is as durable as the gateway's, and waits until every partition responds.
func (s *iggyStream) createTopic(ctx context.Context, partitions int) (*topic, error) {
	name := newTopicName()
	n, err := s.open(ctx, name)
	if err != nil {
		return nil, err
	}
	options := iggcon.TopicOptions{PartitionsCount: new(uint32(partitions))}
	if s.synced {
		options.Durability = new(iggcon.DurabilityPersisted)
		options.ConsumerOffsetDurability = options.Durability
	}
	_, err = n.CreateTopic(ctx, n.stream, name, &options)
	for p := int32(0); int(p) < partitions && err == nil; p++ {
		_, err = n.poll(ctx, p, 0, iggcon.DefaultPollOptions())
	}
	if err != nil {
		n.drop(ctx)
		return nil, fmt.Errorf("create an Iggy topic with %d partitions: %w", partitions, err)
	}
	return &topic{name: name, partitions: partitions, native: n}, nil
}

// counts returns the number of messages in each partition.
func (n *nativeTopic) counts(ctx context.Context) ([]int64, error) {
	details, err := n.GetTopic(ctx, n.stream, n.topic)
	if err != nil {
		return nil, err
	}
	counts := make([]int64, len(details.Partitions))
	for _, p := range details.Partitions {
		counts[p.Id] = int64(p.MessagesCount) // #nosec G115 -- bench has written them
	}
	return counts, nil
}

func (n *nativeTopic) send(ctx context.Context, partition int32, values [][]byte) (err error) {
	messages := make([]iggcon.IggyMessage, len(values))
	for i, value := range values {
		if messages[i], err = iggcon.NewIggyMessage(value); err != nil {
			return err
		}
	}
	_, err = n.SendMessages(ctx, n.stream, n.topic, iggcon.PartitionId(uint32(partition)), messages)
	return err
}

func (n *nativeTopic) poll(ctx context.Context, partition int32, offset int64, options iggcon.PollOptions) ([]iggcon.IggyMessage, error) {
	from := iggcon.OffsetPollingStrategy(uint64(offset)) // #nosec G115 -- not negative
	polled, err := n.PollMessages(ctx, n.stream, n.topic, uint32(partition), iggcon.DefaultConsumer(), from, options)
	if err != nil {
		return nil, err
	}
	return polled.Messages, nil
}

func (n *nativeTopic) close() { _ = n.Close() }

func (n *nativeTopic) drop(ctx context.Context) {
	_ = n.DeleteTopic(ctx, n.stream, n.topic) // a server that is gone keeps it
	n.close()
}

// nativeClient does without a gateway. It has a session for each partition, and compresses nothing. Its producer is in
// baresend.go.
type nativeClient struct{}

func (nativeClient) consumer(ctx context.Context, t *target, w workload, shares []share) (worker, error) {
	options := iggcon.WaitPollOptions(fetchMaxWait)
	options.Count = options.MaxBytes // so that only the bytes limit a poll
	return eachShare(shares, func(s share) (worker, error) {
		n, err := t.stream.open(ctx, w.topic)
		if err != nil {
			return worker{}, err
		}
		return worker{close: n.close, run: func(ctx context.Context) error { return n.read(ctx, s, options) }}, nil
	})
}

func (n *nativeTopic) read(ctx context.Context, s share, options iggcon.PollOptions) error {
	for read := int64(0); read < s.records; {
		messages, err := n.poll(ctx, s.partition, read, options)
		if err != nil {
			return fmt.Errorf("polled %d of %d messages: %w", read, s.records, err)
		}
		read += int64(len(messages))
	}
	return nil
}

// eachShare returns a worker that runs one worker for each share, all at once.
func eachShare(shares []share, open func(share) (worker, error)) (worker, error) {
	var all workers
	for _, s := range shares {
		one, err := open(s)
		if err != nil {
			all.close()
			return worker{}, err
		}
		all = append(all, one)
	}
	return worker{run: all.run, close: all.close}, nil
}
