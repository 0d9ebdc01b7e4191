package app

import (
	"bufio"
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestLocalhostHasIPv6UnlessAddressesMatter(t *testing.T) {
	t.Parallel()
	probe, err := net.Listen("tcp", "[::1]:0")
	if err != nil {
		t.Skip("no IPv6:", err)
	}
	require.NoError(t, probe.Close())

	for name, test := range map[string]struct {
		flags   string
		accepts bool
	}{
		"plain":      {"--storage.backend=memory", true},
		"authorizer": {"--storage.backend=memory --authorization.authorizer=acls", false},
		"standby":    {"--storage.backend=iggy --iggy.standby --groups.coordinator=durable --iggy.address=" + iggytest.StandIn(t).Address(), false},
	} {
		t.Run(name, func(t *testing.T) {
			_, port, _ := net.SplitHostPort(porttest.Address(t))
			ready, out := io.Pipe()
			p := program{
				args: strings.Fields("--admin.listen= --log.level=error --listen=localhost:" + port + " " + test.flags),
				out:  out, err: t.Output(), modules: []fx.Option{gateway.Plugins()},
				environ: []string{"KAFKA_GATEWAY_IGGY__USERNAME=" + iggytest.Username, "KAFKA_GATEWAY_IGGY__PASSWORD=" + iggytest.Password},
			}
			ctx, stop := context.WithCancel(t.Context())
			go func() {
				p.run(ctx)
				out.Close()
			}()
			defer func() {
				stop()
				_, _ = io.Copy(io.Discard, ready) // until the gateway has ended
			}()

			line, _ := bufio.NewReader(ready).ReadString('\n')
			require.Equal(t, "kafka-gateway is ready on 127.0.0.1:"+port+"\n", line)
			conn, err := net.Dial("tcp", "[::1]:"+port)
			if err == nil {
				conn.Close()
			}
			require.Equal(t, test.accepts, err == nil, err)
		})
	}
}
