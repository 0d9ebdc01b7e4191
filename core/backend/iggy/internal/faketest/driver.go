package faketest

import (
	"context"
	"errors"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v08"
)

// Driver is a driver.Driver with the capabilities of Iggy 0.8. A test can replace either of its halves.
type Driver struct {
	Messages
	Admin
}

var _ driver.Driver = (*Driver)(nil)

// Messages is the half of a Driver that moves messages. All sends go through SendOn; see driver.TornWrites.
type Messages interface {
	SendOn(ctx context.Context, connection uint64, t driver.Topic, partition uint32, runs ...*driver.Run) (uint64, error)
	Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error)
}

// Admin is the other half.
type Admin interface {
	driver.Topics
	driver.Peers
	driver.Users
	Stream(context.Context, string) (iggcon.Stream, error)
	Stats(context.Context) (*iggcon.Stats, error)
	LastConnection() uint64
}

func (d *Driver) Capabilities() driver.Capabilities { return v08.Capabilities(d, d) }

func (d *Driver) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (driver.Receipt, error) {
	_, err := d.SendOn(ctx, 0, t, partition, runs...)
	return driver.Receipt{}, err
}

func (*Driver) Start(context.Context) error { return nil }
func (*Driver) Close()                      {}
func (*Driver) Up() bool                    { return true }

// The remaining requests fail, because Server has nothing to answer them with.

func (*Driver) DeleteStream(context.Context, string) error    { return errors.ErrUnsupported }
func (*Driver) StreamNames(context.Context) ([]string, error) { return nil, errors.ErrUnsupported }
func (*Driver) OwnUserID(context.Context) (uint32, error)     { return 0, errors.ErrUnsupported }

func (*Driver) Tokens(context.Context) (map[string]time.Time, error) {
	return nil, errors.ErrUnsupported
}

func (*Driver) IdleGroups(context.Context, driver.Topic) ([]string, error) {
	return nil, errors.ErrUnsupported
}

func (*Driver) HasGroupOffset(context.Context, driver.Topic, uint32, string) (bool, error) {
	return false, errors.ErrUnsupported
}

// Sent returns the messages of a send in memory of their own, because the sender reuses the runs.
func Sent(runs []*driver.Run) []iggcon.IggyMessage {
	messages := make([]iggcon.IggyMessage, 0, driver.Count(runs))
	for _, run := range runs {
		messages = append(messages, run.Messages()...)
	}
	return Clone(messages)
}

// Clone returns deep copies of messages.
func Clone(messages []iggcon.IggyMessage) []iggcon.IggyMessage {
	return driver.Encode(v08.Layout{}, messages).Messages() // the run is never released
}
