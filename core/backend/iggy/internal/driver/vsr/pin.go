package vsr

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
)

// The server deletes no segment that has a message after a stored consumer offset. The gateway uses that to limit its
// own deletions: it stores an offset, the "pin", before it asks to delete segments (see driver.Segments).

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
	p := partition{t, id}
	body, err := d.exchange(ctx, p, pinRequest(p))
	return decodePin(d, id, body, err)
}

func pinRequest(p partition) node.Request {
	return node.Request{Request: codec.GetConsumerOffset(pinConsumer, p.topic.Stream, p.topic.Name, p.id), Lane: pool.Admin, Name: pool.NameGetOffset}
}

func decodePin(d *Driver, id uint32, body []byte, err error) (uint64, bool, error) {
	if err != nil || len(body) == 0 {
		return 0, false, err
	}
	offset, err := decoded(d, body, nil, func(body []byte) (uint64, error) { return codec.DecodeOffset(body, id) }, nil)
	return offset, err == nil, err
}

// Pins implements driver.Segments for server 0.10, where only the primary shows consumer offsets. Another node is
// assumed to have the same pin once it has all messages up to end, which were written before the pin. This detects a
// node that is down or behind. It misses a node that was cut off between the last of those messages and the pin.
func (d server010) Pins(ctx context.Context, t driver.Topic, id uint32, end uint64) (replicas []logstart.Replica, _ error) {
	if !d.nodes.Replicated() {
		return nil, nil
	}
	offset, stored, err := d.Pinned(ctx, t, id)
	if err != nil {
		return nil, err
	}
	topic, err := d.describe(ctx, t)
	if err != nil {
		return nil, err
	}
	for _, n := range d.nodes.Nodes() {
		r := logstart.Replica{Node: n.Address(), Offset: offset}
		if n.Reachable() {
			size, err := d.sizeAt(ctx, n, partition{t, id})
			// The statistics are zero at a node that has no message yet, and at one that does not store the partition.
			hasMessages := size != logSize{}
			r.Known = err == nil && (hasMessages || !d.onSomeNodes(topic))
			r.Stored = stored && hasMessages && size.current+1 >= end
		}
		replicas = append(replicas, r)
	}
	known := slices.DeleteFunc(slices.Clone(replicas), func(r logstart.Replica) bool { return !r.Known })
	if d.onSomeNodes(topic) && len(known) >= int(topic.Storage.Replicas) { // the others do not store the partition
		return known, nil
	}
	return replicas, ctx.Err()
}
