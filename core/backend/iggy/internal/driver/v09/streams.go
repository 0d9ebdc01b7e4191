package v09

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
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
