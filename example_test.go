package gateway_test

import (
	"errors"

	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/plugin"
)

var s3 = plugin.New("s3", func(life fx.Lifecycle) chosen.Out {
	return chosen.Out{Candidate: chosen.Candidate{Name: "s3", Make: func() (backend.Backend, error) { return newS3(life) }}}
})

// newS3 stands for the constructor of your backend.
func newS3(fx.Lifecycle) (backend.Backend, error) { return nil, errors.ErrUnsupported }

// This gateway also accepts --storage.backend s3.
func Example_backend() {
	app.Main(gateway.Plugins(), s3)
}
