package plugins

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/plugin"
)

func TestRegistryWarnsOfABackendThatItCannotWriteTo(t *testing.T) {
	t.Parallel()
	// onlyContract has the methods of backend.Backend and no others, like a backend of another module.
	type onlyContract struct{ backend.Backend }
	outside := plugin.New("outside", func(p embedded.Params) chosen.Out {
		open := func() (backend.Backend, error) { return onlyContract{embedded.ProvideInMemory(p)}, nil }
		return chosen.Out{Candidate: chosen.Candidate{Name: "outside", Make: open}}
	})
	for _, c := range []struct {
		backend  string
		readOnly bool
		warnings int
	}{
		{backend: "outside", warnings: 1},
		{backend: "outside", readOnly: true},
		{backend: "memory"},
	} {
		log, logs := captureLog()
		gatewaytest.Start(t, outside, log, gatewaytest.Registry(new(string)), gatewaytest.Config(func(config *app.Config) {
			config.Storage.Backend = c.backend
			config.Registry.ReadOnly = c.readOnly
		}))
		require.Equal(t, c.warnings, logs.FilterMessageSnippet("the schema registry is read-only").Len(), "%+v", c)
	}
}
