// Package clientdriver adapts the public package client to the driver interfaces: it converts a client.Config, and
// lets a client of Iggy 0.8 serve as a driver.Storage.
package clientdriver

import (
	"context"
	"errors"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// Config converts the connection settings.
func Config(c client.Config) driver.Config {
	return driver.Config{
		Address: c.Address, Username: c.Username, Password: c.Password, Token: c.Token,
		TLS: driver.TLS(c.TLS), Connections: driver.Connections(c.Connections),
		RequestTimeout: c.RequestTimeout, ConnectTimeout: c.ConnectTimeout, MaxBackoff: c.MaxBackoff, MaxReplyBytes: c.MaxReplyBytes,
	}
}

// Client is what a Storage uses of a *client.Client.
type Client interface {
	client.Data
	client.Topics
	client.Peers
}

// Storage is a driver.Storage for Iggy 0.8.
type Storage struct{ client Client }

// Wrap returns a Storage that uses c.
func Wrap(c Client) Storage { return Storage{c} }

// Capabilities implements driver.Storage.
func (s Storage) Capabilities() driver.Capabilities { return v08.Capabilities(s, s.client) }

// Send implements driver.Messages. The server does not return the offset.
func (s Storage) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (driver.Receipt, error) {
	return driver.Receipt{}, s.WriteError(s.client.Send(ctx, named(t), partition, Messages(runs)))
}

// Messages decodes runs into memory of their own, which a client may keep.
func Messages(runs []*driver.Run) []iggcon.IggyMessage {
	messages := make([]iggcon.IggyMessage, 0, driver.Count(runs))
	for _, run := range runs {
		messages = append(messages, run.Messages()...)
	}
	return cloneMessages(messages)
}

// Poll implements driver.Messages.
func (s Storage) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := s.client.Poll(ctx, named(t), partition, from, count)
	defer polled.Release()
	return driver.Polled{Current: polled.Current, Messages: cloneMessages(polled.Messages)}, err
}

func cloneMessages(messages []iggcon.IggyMessage) []iggcon.IggyMessage {
	return driver.Encode(v08.Layout{}, messages).Messages() // the run is never released
}

// WriteError turns a *client.Lost into a *driver.Unanswered.
func (s Storage) WriteError(err error) error {
	if err == nil {
		return nil
	}
	var lost *client.Lost
	if !errors.As(err, &lost) {
		return err
	}
	return &driver.Unanswered{
		Cause: err, Write: v08.WriteFailure(err),
		Settle: func(ctx context.Context) error { return s.client.Settle(ctx, lost) },
	}
}

// EnsureStream implements driver.Topics.
func (s Storage) EnsureStream(ctx context.Context, name string) (iggcon.Stream, error) {
	stream, err := s.client.EnsureStream(ctx, name)
	return stream, s.WriteError(err)
}

// Topics implements driver.Topics.
func (s Storage) Topics(ctx context.Context, stream string) ([]driver.TopicInfo, error) {
	return v08.TopicInfos(s.client.Topics(ctx, stream))
}

// Topic implements driver.Topics.
func (s Storage) Topic(ctx context.Context, t driver.Topic) (driver.TopicDetails, error) {
	return v08.TopicDetails(s.client.Topic(ctx, named(t)))
}

// CreateTopic implements driver.Topics.
func (s Storage) CreateTopic(ctx context.Context, t driver.Topic, settings driver.TopicSettings) error {
	return v08.CreateWithAnySize(ctx, s, t, settings.Retention, func(r driver.Retention) error {
		_, err := s.client.CreateTopic(ctx, named(t), client.TopicSettings{Partitions: settings.Partitions, Expiry: r.Expiry, MaxSize: r.MaxSize})
		return s.WriteError(err)
	})
}

// UpdateTopic implements driver.Topics.
func (s Storage) UpdateTopic(ctx context.Context, t driver.Topic, r driver.Retention) error {
	return s.WriteError(s.client.UpdateTopic(ctx, named(t), r.Expiry, r.MaxSize))
}

// AddPartitions implements driver.Topics.
func (s Storage) AddPartitions(ctx context.Context, t driver.Topic, count uint32) error {
	return s.WriteError(s.client.AddPartitions(ctx, named(t), count))
}

// DeleteTopic implements driver.Topics.
func (s Storage) DeleteTopic(ctx context.Context, t driver.Topic) error {
	return s.WriteError(s.client.DeleteTopic(ctx, named(t)))
}

func named(t driver.Topic) client.Topic { return client.Topic{Stream: t.Stream, Name: t.Name} }
