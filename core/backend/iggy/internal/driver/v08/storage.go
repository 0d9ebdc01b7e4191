package v08

import (
	"context"
	"errors"
	"fmt"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// maxTopics is the number of topics that a stream can hold. The server accepts more,
// and mixes their data up with that of the first ones.
const maxTopics = 4096

// StorageClient is what a Storage uses of a *client.Client.
type StorageClient interface {
	client.Data
	client.Topics
	client.Peers
}

// Storage is a driver.Storage for Iggy 0.8.
type Storage struct{ client StorageClient }

// WrapStorage returns a Storage that uses c.
func WrapStorage(c StorageClient) Storage { return Storage{c} }

// Capabilities implements driver.Storage.
func (s Storage) Capabilities() driver.Capabilities {
	return driver.Capabilities{
		Protocol: driver.Protocol08, TestedVersions: []string{"0.8.0"}, MaxTopics: maxTopics,
		CreationTimeDrifts: true, RetentionFaults: true, Peers: s.client, FailedWrites: failedWrites{s.client},
	}
}

// Send implements driver.Messages. The server does not return the offset.
func (s Storage) Send(ctx context.Context, t driver.Topic, partition uint32, messages []iggcon.IggyMessage) (driver.Receipt, error) {
	return driver.Receipt{}, s.writeError(s.client.Send(ctx, client.Topic{Stream: t.Stream, Name: t.Name}, partition, messages))
}

// Poll implements driver.Messages.
func (s Storage) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := s.client.Poll(ctx, client.Topic{Stream: t.Stream, Name: t.Name}, partition, from, count)
	if len(polled.Messages) == 0 {
		return driver.Polled{Current: polled.Current}, err
	}
	return driver.Polled{Current: polled.Current, Messages: polled.Messages, Buffer: polled}, err
}

// writeError turns a *client.Lost into a *driver.Unanswered.
func (s Storage) writeError(err error) error {
	if err == nil {
		return nil
	}
	var lost *client.Lost
	if !errors.As(err, &lost) {
		return err
	}
	return &driver.Unanswered{
		Cause: err, Write: writeFailure(err),
		Settle: func(ctx context.Context) error { return s.client.Settle(ctx, lost) },
	}
}

// EnsureStream implements driver.Topics.
func (s Storage) EnsureStream(ctx context.Context, name string) (iggcon.Stream, error) {
	stream, err := s.client.EnsureStream(ctx, name)
	return stream, s.writeError(err)
}

// Topics implements driver.Topics.
func (s Storage) Topics(ctx context.Context, stream string) ([]driver.TopicInfo, error) {
	topics, err := s.client.Topics(ctx, stream)
	if err != nil {
		return nil, err
	}
	infos := make([]driver.TopicInfo, len(topics))
	for i, t := range topics {
		infos[i].Topic = t
	}
	return infos, nil
}

// Topic implements driver.Topics.
func (s Storage) Topic(ctx context.Context, t driver.Topic) (driver.TopicDetails, error) {
	details, err := s.client.Topic(ctx, client.Topic{Stream: t.Stream, Name: t.Name})
	if err != nil {
		return driver.TopicDetails{}, err
	}
	return driver.TopicDetails{TopicInfo: driver.TopicInfo{Topic: details.Topic}, Partitions: details.Partitions}, nil
}

// CreateTopic implements driver.Topics. The server rejects a new topic whose size limit
// is below one segment, but accepts that limit in an update. It then keeps only the
// active segment of each partition, which is what Kafka clients expect.
func (s Storage) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	create := func(maxSize uint64) error {
		_, err := s.client.CreateTopic(ctx, client.Topic{Stream: t.Stream, Name: t.Name}, client.TopicSettings{Partitions: settings.Partitions, Expiry: settings.Expiry, MaxSize: maxSize})
		return s.writeError(err)
	}
	if err := create(settings.MaxSize); driver.Code(err) != ierror.InvalidTopicSizeCode {
		return err
	}
	created := create(driver.Unlimited)
	if err := driver.Settled(ctx, created); err != nil {
		return err
	}
	err := driver.Settled(ctx, s.UpdateTopic(ctx, t, settings.Retention))
	switch {
	case err == nil, driver.IsMissing(err):
		return created // after an unanswered request, the caller checks what exists
	case s.DeleteTopic(ctx, t) != nil:
		return fmt.Errorf("topic %s was created without its retention.bytes; delete it or set that config: %w", t.Name, err)
	}
	return err
}

// UpdateTopic implements driver.Topics.
func (s Storage) UpdateTopic(ctx context.Context, t driver.Topic, r driver.Retention) error {
	return s.writeError(s.client.UpdateTopic(ctx, client.Topic{Stream: t.Stream, Name: t.Name}, r.Expiry, r.MaxSize))
}

// AddPartitions implements driver.Topics.
func (s Storage) AddPartitions(ctx context.Context, t driver.Topic, count uint32) error {
	return s.writeError(s.client.AddPartitions(ctx, client.Topic{Stream: t.Stream, Name: t.Name}, count))
}

// DeleteTopic implements driver.Topics.
func (s Storage) DeleteTopic(ctx context.Context, t driver.Topic) error {
	return s.writeError(s.client.DeleteTopic(ctx, client.Topic{Stream: t.Stream, Name: t.Name}))
}
