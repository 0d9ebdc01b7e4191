package registry

import (
	"errors"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx/fxtest"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/internal/program/devmode"
	"github.com/iggykafka/gateway/internal/schemas/registry/rest"
	"github.com/iggykafka/gateway/internal/util/network"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// contested is a network on which another program takes the port as soon as it can.
type contested struct {
	network.Network
	taken  bool
	socket net.Listener
}

func (c *contested) Listen(string) (net.Listener, error) {
	if c.taken {
		return nil, errors.New("address already in use")
	}
	c.taken = true
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	c.socket = socket
	return socket, err
}

func devSettings() settings {
	return settings{
		Config: Config{Listen: "127.0.0.1:8081"}, Dev: devmode.Mode{On: true, Keys: []string{listenKey}}, Network: new(contested), Log: zap.NewNop(),
	}
}

func TestDevKeepsThePortThatItFoundFree(t *testing.T) {
	l, local := provide(devSettings(), fxtest.NewLifecycle(t))
	require.NotNil(t, local)
	require.NoError(t, l.start(t.Context(), rest.New(nil, zap.NewNop()), policy{}, nil))
	require.NoError(t, l.endpoint.Close(t.Context()))
}

func TestDevReleasesThePortAfterAFailedStart(t *testing.T) {
	lifecycle := fxtest.NewLifecycle(t)
	s := devSettings()
	provide(s, lifecycle)
	lifecycle.RequireStart().RequireStop()
	require.ErrorIs(t, s.Network.(*contested).socket.Close(), net.ErrClosed)
}

func TestDevStaysOffIfThePortIsTaken(t *testing.T) {
	for by, take := range map[string]func(*settings){
		"another program":    func(s *settings) { s.Network = &contested{taken: true} },
		"the admin listener": func(s *settings) { s.Admin.Listen = ":8081" },
		"a Kafka listener":   func(s *settings) { s.Server.Listen = "127.0.0.1:8081" },
	} {
		core, logs := observer.New(zap.WarnLevel)
		s := devSettings()
		s.Log = zap.New(core)
		take(&s)
		_, local := provide(s, fxtest.NewLifecycle(t))
		require.Nil(t, local, by)
		require.Equal(t, 1, logs.FilterMessageSnippet("stays off").Len(), by)
	}
}
