package cli_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// lines passes on each write.
type lines chan string

func (l lines) Write(p []byte) (int, error) {
	l <- string(p)
	return len(p), nil
}

func TestConsumeReportsALostBroker(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	records, notes, finished := make(lines, 16), make(lines, 16), make(chan error, 1)
	addr, dir := porttest.Address(t), t.TempDir()
	serve := func(t *testing.T, value string) {
		gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Server.Listen, c.Storage.Backend, c.Storage.Dir = addr, "embedded", dir }))
		_, err := executeWithInput(t, value, "produce", "t", "--allow-auto-topic-creation", "-b", addr)
		require.NoError(t, err)
	}
	require.True(t, t.Run("before", func(t *testing.T) {
		serve(t, "first")
		args := strings.Fields("consume t -n 2 -b " + addr)
		go func() { finished <- cli.Run(ctx, args, nil, records, notes) }()
		require.Equal(t, "first\n", <-records)
		require.Empty(t, notes)
	}))
	require.Regexp(t, "^kafka-gateway: warning: lost the broker at "+addr+": .*; retrying\n$", <-notes)
	serve(t, "second")
	require.NoError(t, <-finished)
	require.Equal(t, "second\n", <-records)
	require.Equal(t, "kafka-gateway: note: reconnected to the broker at "+addr+"\n", <-notes)
}
