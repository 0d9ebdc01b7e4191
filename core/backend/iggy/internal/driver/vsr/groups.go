package vsr

import (
	"context"
	"slices"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

// IdleGroups implements driver.NativeGroups.
func (d *Driver) IdleGroups(ctx context.Context, t driver.Topic) ([]string, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return nil, err
	}
	groups, err := query(ctx, d, pool.NameGetGroups, codec.GetGroups(t.Stream, t.Name), codec.DecodeIdleGroups)
	return slices.DeleteFunc(groups, func(name string) bool { return name == barrierConsumer }), err
}

// HasGroupOffset implements driver.NativeGroups.
func (d *Driver) HasGroupOffset(ctx context.Context, t driver.Topic, id uint32, group string) (bool, error) {
	if err := checkNames(t.Stream, t.Name, group); err != nil {
		return false, err
	}
	get := codec.GetGroupOffset(group, t.Stream, t.Name, id)
	body, err := d.exchange(ctx, partition{t, id}, node.Request{Request: get, Lane: pool.Admin, Name: pool.NameGetOffset})
	return len(body) > 0, err
}
