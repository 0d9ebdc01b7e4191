package faketest

import (
	"context"
	"errors"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/clientdriver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// FullClient has the methods of a *client.Client that a driver needs.
type FullClient interface {
	client.Writer
	Admin
	Up() bool
}

// lifecycle is the part of a driver that needs no translation.
type lifecycle interface {
	driver.Users
	Stream(context.Context, string) (iggcon.Stream, error)
	Stats(context.Context) (*iggcon.Stats, error)
	Generation() uint64
	Up() bool
	Start(context.Context) error
	Close()
}

// wrapped makes a driver.Driver of a client. Storage translates the requests for messages and topics.
type wrapped struct {
	clientdriver.Storage
	lifecycle
	client FullClient
}

// Driver returns a driver that uses c, with the workarounds for Iggy 0.8.
func Driver(c FullClient) driver.Driver { return wrapped{clientdriver.Wrap(c), c, c} }

func (w wrapped) Capabilities() driver.Capabilities { return v08.Capabilities(w, w.client) }

// DeleteStream fails, because package client has no such request.
func (wrapped) DeleteStream(context.Context, string) error { return errors.ErrUnsupported }

// StreamNames fails too.
func (wrapped) StreamNames(context.Context) ([]string, error) { return nil, errors.ErrUnsupported }

// Tokens fails too.
func (wrapped) Tokens(context.Context) (map[string]time.Time, error) {
	return nil, errors.ErrUnsupported
}

// OwnUserID fails too.
func (wrapped) OwnUserID(context.Context) (uint32, error) { return 0, errors.ErrUnsupported }

// IdleGroups fails too.
func (wrapped) IdleGroups(context.Context, driver.Topic) ([]string, error) {
	return nil, errors.ErrUnsupported
}

// HasGroupOffset fails too.
func (wrapped) HasGroupOffset(context.Context, driver.Topic, uint32, string) (bool, error) {
	return false, errors.ErrUnsupported
}

func (w wrapped) SendOn(ctx context.Context, connection uint64, t driver.Topic, partition uint32, runs ...*driver.Run) (uint64, error) {
	used, err := w.client.SendBy(ctx, connection, client.Topic{Stream: t.Stream, Name: t.Name}, partition, clientdriver.Messages(runs))
	return used, w.WriteError(err)
}
