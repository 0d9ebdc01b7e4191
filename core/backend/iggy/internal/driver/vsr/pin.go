package vsr

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// pinConsumer is the Iggy consumer whose offset limits deletions of segments.
const pinConsumer = "kafka-gateway-pin"

// Pin implements driver.Segments.
func (d *Driver) Pin(ctx context.Context, t driver.Topic, id uint32, offset uint64) error {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return err
	}
	store := codec.StoreConsumerOffset(pinConsumer, t.Stream, t.Name, id, offset)
	_, err := d.exchange(ctx, partition{t, id}, node.Request{Request: store, Lane: pool.Admin, Name: node.NamePin})
	return err
}

// Pinned implements driver.Segments.
func (d *Driver) Pinned(ctx context.Context, t driver.Topic, id uint32) (uint64, bool, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return 0, false, err
	}
	get := codec.GetConsumerOffset(pinConsumer, t.Stream, t.Name, id)
	body, err := d.exchange(ctx, partition{t, id}, node.Request{Request: get, Lane: pool.Admin, Name: pool.NameGetOffset})
	if err != nil || len(body) == 0 {
		return 0, false, err
	}
	offset, err := decoded(d, body, nil, func(body []byte) (uint64, error) { return codec.DecodeOffset(body, id) }, nil)
	return offset, err == nil, err
}
