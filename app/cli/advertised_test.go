package cli_test

import (
	"bufio"
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestErrorsNameAWrongAdvertisedAddress(t *testing.T) {
	t.Parallel()
	closed := porttest.Address(t)
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
		c.Server.Advertise, c.StartupTopics = closed, app.StartupTopics{"orders": {}}
	}))
	for _, line := range []string{"topics create other", "groups list", "produce orders", "consume orders -o :end"} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			_, err := executeWithInput(t, "a\n", append(strings.Fields(line), "-b", addr)...)
			require.ErrorContains(t, err, "\n"+addr+" responds, but sends clients to "+closed)
			require.ErrorContains(t, err, "key advertise")
		})
	}
	hint := addr + " responds, but sends clients to " + closed
	t.Run("migrate", func(t *testing.T) {
		t.Parallel()
		args := []string{"migrate", "plan", "--offsets", "same", "--from", addr, "--to", gatewaytest.Start(t), "--timeout", "5s"}
		require.ErrorContains(t, cli.RunWithInput(t.Context(), args, nil, strings.NewReader(""), io.Discard, io.Discard), "\n"+hint)
	})
	t.Run("consume", func(t *testing.T) { // it retries for ever, so it has no error to explain
		t.Parallel()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		r, w := io.Pipe()
		go func() { w.CloseWithError(cli.Run(ctx, []string{"consume", "orders", "-b", addr}, nil, io.Discard, w)) }()
		for lines := bufio.NewScanner(r); lines.Scan(); {
			if strings.HasPrefix(lines.Text(), "kafka-gateway: note: "+hint) {
				stop()
			}
		}
		require.Error(t, ctx.Err(), "the command ended without the hint")
	})
}
