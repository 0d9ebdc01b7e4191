package v08

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
)

// IdleGroups implements driver.NativeGroups.
func (d *Driver) IdleGroups(ctx context.Context, t driver.Topic) ([]string, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return nil, err
	}
	return call(ctx, d, read(pool.NameGetGroups, newRequest(codeGetGroups).topic(t)), codec.DecodeIdleGroups, nil)
}

// HasGroupOffset implements driver.NativeGroups.
func (d *Driver) HasGroupOffset(ctx context.Context, t driver.Topic, partition uint32, group string) (bool, error) {
	if err := checkNames(t.Stream, t.Name, group); err != nil {
		return false, err
	}
	const hasPartition = 1
	get := newRequest(codeGetOffset).u8(codec.ConsumerGroup).id(group).topic(t).u8(hasPartition).u32(partition)
	return call(ctx, d, read(pool.NameGetOffset, get), func(body []byte) (bool, error) { return len(body) > 0, nil }, nil)
}
