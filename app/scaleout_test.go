package app

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
	"github.com/iggykafka/gateway/internal/feature/scaleout"
)

func TestSectionScaleOut(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"scale_out.enabled": "true", "scale_out.secret_file": write(t, peertest.Secret), "scale_out.listen": "tcp://127.0.0.1:9092"}
	_, err := load("", nil, flags, gateway.Plugins())
	require.Equal(t, Faults{
		"scale_out.enabled: several active gateways need the Iggy backend; set storage.backend to iggy (flag --scale_out.enabled)",
		`scale_out.listen: "127.0.0.1:9092" uses the same port as listen, "127.0.0.1:9092"; the listener for gateways needs its own port (flag --scale_out.listen)`,
	}, err)
}

func TestScaleOutNeedsItsModules(t *testing.T) {
	t.Parallel()
	l := loaded{Config: DefaultConfig()}
	l.ScaleOut = scaleout.Config{Enabled: true, SecretFile: write(t, peertest.Secret)}
	_, err := l.build(zap.NewNop(), gateway.Core(), gateway.Handlers(), gateway.Coordinator(), embedded.Module)
	require.ErrorIs(t, err, scaleout.ErrBackend)
	_, err = l.build(zap.NewNop(), fx.Options(server.Module, dispatch.Module), gateway.Backend())
	require.ErrorContains(t, err, "composed without gateway.Core()")
}
