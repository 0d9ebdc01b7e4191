// Package v08 is the driver for Iggy 0.8. It wraps package client, which uses the Iggy Go
// SDK, and holds the workarounds for that server's faults.
package v08

import (
	"context"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Client is what a Driver uses of a *client.Client.
type Client interface {
	StorageClient
	client.Writer
	client.Users
	Stats(context.Context) (*iggcon.Stats, error)
	Generation() uint64
	Up() bool
	Start(context.Context) error
	Close()
}

// Driver is a driver.Driver for Iggy 0.8.
type Driver struct {
	Storage
	driver.Users
	client Client
}

var _ driver.Driver = (*Driver)(nil)

// New returns a driver that does not connect until Start.
func New(cfg client.Config, opts driver.Options) (*Driver, error) {
	c, err := client.New(cfg, client.Options{Log: opts.Log, Metrics: opts.Metrics, Own: opts.PriorityStream})
	if err != nil {
		return nil, err
	}
	return Wrap(c), nil
}

// Wrap returns a driver that uses c.
func Wrap(c Client) *Driver { return &Driver{Storage: WrapStorage(c), Users: c, client: c} }

// Start implements driver.Driver.
func (d *Driver) Start(ctx context.Context) error { return d.client.Start(ctx) }

// Close implements driver.Driver.
func (d *Driver) Close() { d.client.Close() }

// Up implements driver.Driver.
func (d *Driver) Up() bool { return d.client.Up() }

// Generation implements driver.Driver.
func (d *Driver) Generation() uint64 { return d.client.Generation() }

// Stats implements driver.Driver.
func (d *Driver) Stats(ctx context.Context) (*iggcon.Stats, error) { return d.client.Stats(ctx) }

// Stream implements driver.Driver.
func (d *Driver) Stream(ctx context.Context, name string) (iggcon.Stream, error) {
	return d.client.Stream(ctx, name)
}

// Capabilities implements driver.Driver.
func (d *Driver) Capabilities() driver.Capabilities {
	c := d.Storage.Capabilities()
	c.TornWrites = tornWrites{d.Storage, d.client}
	return c
}
