package plugin_test

import (
	"context"
	"errors"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/plugin"
)

type sixPartitions struct{ backend.Backend }

func (b sixPartitions) CreateTopic(ctx context.Context, t backend.NewTopic) (backend.Topic, error) {
	t.Partitions = max(t.Partitions, 6)
	return b.Backend.CreateTopic(ctx, t)
}

var partitions = plugin.New("partitions", plugin.BackendDecorator(func(next backend.Backend) backend.Backend {
	return sixPartitions{next}
}))

// This gateway creates every topic with at least six partitions.
func ExampleBackendDecorator() {
	app.Main(gateway.Plugins(), partitions)
}

var s3 = plugin.New("s3", func(life fx.Lifecycle) chosen.Out {
	return chosen.Out{Candidate: chosen.Candidate{Name: "s3", Make: func() (backend.Backend, error) { return newS3(life) }}}
})

// newS3 stands for the constructor of your backend.
func newS3(fx.Lifecycle) (backend.Backend, error) { return nil, errors.ErrUnsupported }

// This gateway also accepts --storage.backend s3.
func Example_backend() {
	app.Main(gateway.Plugins(), s3)
}
