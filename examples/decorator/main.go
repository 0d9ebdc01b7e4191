// Command decorator is a gateway that creates every topic with at least six partitions.
package main

import (
	"context"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/plugin"
)

func main() { app.Main(gateway.Plugins(), partitions) }

type sixPartitions struct{ backend.Backend }

func (b sixPartitions) CreateTopic(ctx context.Context, t backend.NewTopic) (backend.Topic, error) {
	t.Partitions = max(t.Partitions, 6)
	return b.Backend.CreateTopic(ctx, t)
}

var partitions = plugin.New("partitions", plugin.BackendDecorator(func(next backend.Backend) backend.Backend {
	return sixPartitions{next}
}))
