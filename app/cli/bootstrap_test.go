package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestPropertiesNameTheCluster(t *testing.T) {
	t.Parallel()
	named, other := gatewaytest.Start(t), gatewaytest.Start(t)
	file := filepath.Join(t.TempDir(), "client.properties")
	run := func(line string) (string, string) {
		var out, notes strings.Builder
		require.NoError(t, cli.Run(t.Context(), strings.Fields(line), []string{cli.BootstrapVar + "=" + other}, &out, &notes), line)
		return out.String(), notes.String()
	}
	run("topics create orders")
	for _, key := range []string{"bootstrap.servers", "metadata.broker.list"} {
		require.NoError(t, os.WriteFile(file, []byte(key+" = "+named+", PLAINTEXT://"+named+"\nisolation.level=read_committed"), 0o600))
		run("topics create orders -b " + named)
		_, notes := run("topics delete orders --command-config " + file)
		require.Contains(t, notes, "from --command-config, not "+cli.BootstrapVar)
		out, _ := run("topics list -b " + named)
		require.NotContains(t, out, "orders")
	}
	_, notes := run("consume orders -o :end --command-config " + file + " -b " + other)
	require.Equal(t, "kafka-gateway: warning: isolation.level in --command-config is ignored; use --read-committed\n", notes)
}
