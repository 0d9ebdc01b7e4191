package registry

import (
	"errors"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx/fxtest"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
)

func TestStrandedRegistryKeepsNoConnection(t *testing.T) {
	for _, cause := range []error{nil, errors.New("needs a new mount")} {
		l, _ := provide(devSettings(), fxtest.NewLifecycle(t))
		l.stranded = func() error { return cause }
		require.NoError(t, l.start(t.Context(), rest.New(nil, zap.NewNop()), policy{}, nil))
		client := &http.Client{Transport: new(http.Transport)}
		response, err := client.Get(l.URL() + "/unknown")
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, cause != nil, response.Close)
		require.NoError(t, l.endpoint.Close(t.Context()))
	}
}
