package app

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/plugin"
)

type (
	wrappedBackend     struct{ backend.Backend }
	wrappedCoordinator struct{ coordinator.Coordinator }
)

// The backend is registered by name, and two plugins decorate it and the coordinator.
func TestOffsetsWithPlugins(t *testing.T) {
	t.Parallel()
	parts := []any{
		plugin.BackendDecorator(func(next backend.Backend) backend.Backend { return wrappedBackend{next} }),
		plugin.CoordinatorDecorator(func(next coordinator.Coordinator) coordinator.Coordinator { return wrappedCoordinator{next} }),
	}
	own := plugin.New("own", func(p embedded.Params) chosen.Out {
		return chosen.Out{Candidate: chosen.Candidate{Name: "own", Make: func() (backend.Backend, error) { return embedded.Provide(p), nil }}}
	})
	folder := t.TempDir()
	makeTopic(t, folder)
	run := func(action, in string) string {
		var out, errs bytes.Buffer
		code := program{
			args: []string{"offsets", action, "--storage.backend=own", "--storage.dir", folder, "--log.level=warn"},
			in:   strings.NewReader(in), out: &out, err: &errs,
			modules: []fx.Option{gateway.Plugins(), own, plugin.New("a", parts...), plugin.New("b", parts...)},
		}.run(t.Context())
		require.Equal(t, exitOK, code, errs.String())
		return out.String()
	}
	run("import", someOffsets)
	require.Equal(t, someOffsets, run("export", ""))
}
