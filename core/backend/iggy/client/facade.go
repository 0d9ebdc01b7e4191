package client

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// This file implements the interfaces of client.go by calling the driver for Iggy 0.8, package internal/driver/v08. It
// only converts types and errors.

// Options are what a client needs besides its configuration. All are optional.
type Options struct {
	// Log gets one line whenever the server becomes reachable or unreachable; nil drops them.
	Log *zap.Logger
	// Metrics is where the client registers its counters. With nil, they are not registered.
	Metrics prometheus.Registerer
	// Own names a stream whose messages are sent and polled on a separate connection, so
	// that they do not wait behind those of other streams. It may be empty.
	Own string
}

// Client is a pool of connections to one Iggy server. Its methods are safe for
// concurrent use, and return in bounded time even if the server is silent.
type Client struct{ driver *v08.Driver }

var (
	_ Writer = (*Client)(nil)
	_ Topics = (*Client)(nil)
	_ Peers  = (*Client)(nil)
	_ Users  = (*Client)(nil)
)

// New creates a client, which Start connects. It reads the file of CA certificates.
func New(cfg Config, opts Options) (*Client, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	d, err := v08.New(cfg.internal(), driver.Options{Log: opts.Log, Metrics: opts.Metrics, PriorityStream: opts.Own})
	if err != nil {
		return nil, err
	}
	return &Client{d}, nil
}

// Start returns when there is a connection for every kind of request. It waits for an
// unreachable server until ctx ends. A refused login or a rejected certificate fails at once,
// with an error that names the configuration key. After an error the client is closed.
// Otherwise it reconnects by itself until Close. Call it once.
func (c *Client) Start(ctx context.Context) error { return c.driver.Start(ctx) }

// Close gives requests in flight a second to finish, and returns within two.
func (c *Client) Close() { c.driver.Close() }

// Kill closes all connections at once. The client opens new ones.
func (c *Client) Kill() { c.driver.Disconnect() }

// Up reports whether there is a connection for every kind of request, and no request has
// timed out since the last response.
func (c *Client) Up() bool { return c.driver.Up() }

// Generation increases with every new connection, before its first request. The server may
// have restarted between two generations.
func (c *Client) Generation() uint64 { return c.driver.Generation() }

// Changed returns a channel that is closed when Up or Generation changes.
func (c *Client) Changed() <-chan struct{} { return c.driver.Changed() }

// Stats returns the server's statistics. It needs the permission read_servers (code 41 otherwise).
func (c *Client) Stats(ctx context.Context) (*iggcon.Stats, error) { return c.driver.Stats(ctx) }

// Send implements Data.
func (c *Client) Send(ctx context.Context, t Topic, partition uint32, messages []iggcon.IggyMessage) error {
	_, err := c.SendBy(ctx, 0, t, partition, messages)
	return err
}

// SendBy implements Writer.
func (c *Client) SendBy(ctx context.Context, connection uint64, t Topic, partition uint32, messages []iggcon.IggyMessage) (uint64, error) {
	run := driver.Encode(v08.Layout{}, messages)
	defer run.Release()
	used, err := c.driver.SendOn(ctx, connection, t.internal(), partition, run)
	return used, asLost(err)
}

// Poll implements Data. It stores no consumer offset.
func (c *Client) Poll(ctx context.Context, t Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (Polled, error) {
	polled, err := c.driver.Poll(ctx, t.internal(), partition, from, count)
	return Polled{Current: polled.Current, Messages: polled.Messages, memory: polled.Buffer}, err
}

// Settle implements Data. It waits for an unreachable server until ctx ends.
func (c *Client) Settle(ctx context.Context, lost *Lost) error {
	return c.driver.Settle(ctx, lost.cause)
}

// EnsureStream implements Topics.
func (c *Client) EnsureStream(ctx context.Context, name string) (iggcon.Stream, error) {
	stream, err := c.driver.EnsureStream(ctx, name)
	return stream, asLost(err)
}

// Topics implements Topics.
func (c *Client) Topics(ctx context.Context, stream string) ([]iggcon.Topic, error) {
	return c.driver.List(ctx, stream)
}

// Topic implements Topics.
func (c *Client) Topic(ctx context.Context, t Topic) (*iggcon.TopicDetails, error) {
	return c.driver.Describe(ctx, t.internal())
}

// CreateTopic implements Topics. After a *Lost, the topic may exist with its first partitions.
func (c *Client) CreateTopic(ctx context.Context, t Topic, s TopicSettings) (*iggcon.TopicDetails, error) {
	created, err := c.driver.Create(ctx, t.internal(), s.Partitions, driver.Retention{Expiry: s.Expiry, MaxSize: s.MaxSize})
	return created, asLost(err)
}

// UpdateTopic implements Topics.
func (c *Client) UpdateTopic(ctx context.Context, t Topic, expiry iggcon.Duration, maxSize uint64) error {
	return asLost(c.driver.UpdateTopic(ctx, t.internal(), driver.Retention{Expiry: expiry, MaxSize: maxSize}))
}

// AddPartitions implements Topics. After an error, some of them may exist.
func (c *Client) AddPartitions(ctx context.Context, t Topic, more uint32) error {
	return c.driver.AddPartitions(ctx, t.internal(), more)
}

// DeleteTopic implements Topics.
func (c *Client) DeleteTopic(ctx context.Context, t Topic) error {
	return asLost(c.driver.DeleteTopic(ctx, t.internal()))
}

// Locals implements Peers.
func (c *Client) Locals() []string { return c.driver.Locals() }

// Clients implements Peers.
func (c *Client) Clients(ctx context.Context) ([]string, error) { return c.driver.Clients(ctx) }

// User implements Users.
func (c *Client) User(ctx context.Context, name string) (iggcon.UserInfoDetails, error) {
	return c.driver.User(ctx, name)
}

// UserNames implements Users.
func (c *Client) UserNames(ctx context.Context) ([]string, error) { return c.driver.UserNames(ctx) }

// Stream implements Users.
func (c *Client) Stream(ctx context.Context, name string) (iggcon.Stream, error) {
	return c.driver.Stream(ctx, name)
}

// CheckPassword implements Users.
func (c *Client) CheckPassword(ctx context.Context, name, password string) error {
	return c.driver.CheckPassword(ctx, name, password)
}

func (t Topic) internal() driver.Topic { return driver.Topic{Stream: t.Stream, Name: t.Name} }

// asLost turns a *driver.Unanswered into a *Lost. It keeps the text of an error that wraps one.
func asLost(err error) error {
	u := driver.AsUnanswered(err)
	switch {
	case u == nil:
		return err
	case err == error(u):
		return &Lost{u.Cause}
	}
	return &Lost{err}
}
