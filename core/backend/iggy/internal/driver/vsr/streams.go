package vsr

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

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
