package cli_test

import (
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

// complete returns the candidates for the last word of a line, followed by cobra's directive.
func complete(t require.TestingT, addr, line string) []string {
	var out strings.Builder
	args := append([]string{"__complete"}, strings.Split(line, " ")...)
	require.NoError(t, cli.Run(context.Background(), args, []string{cli.BootstrapVar + "=" + addr}, &out, io.Discard))
	return strings.Fields(out.String())
}

const noFiles = ":4"

func TestCompletionOfNames(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = "durable" }))
	mustExecute(t, "topics create orders offers payments -b "+addr)
	for _, group := range []string{"billing", "b$(id)"} {
		mustExecute(t, "groups reset "+group+" -t orders --to-earliest --execute -b "+addr)
	}
	for line, want := range map[string][]string{
		"consume o":                      {"offers", "orders"},
		"topics delete orders ":          {"offers", "payments"},
		"offsets list p":                 {"payments"},
		"groups describe ":               {"billing"},
		"groups reset billing --topic p": {"payments"},
		"consume orders -g b":            {"billing"},
		"produce orders ":                {},
		"topics create o":                {},
	} {
		// On a loaded machine, an attempt can reach the time limit.
		require.Eventually(t, func() bool { return slices.Equal(append(want, noFiles), complete(t, addr, line)) }, time.Minute, 10*time.Millisecond, line)
	}
}

func TestCompletionOfConfigs(t *testing.T) {
	t.Parallel()
	const noFilesOrSpace = ":6"
	addr := gatewaytest.Start(t)
	for line, want := range map[string][]string{
		"topics create new --set ret":         {"retention.bytes=", "retention.ms=", noFilesOrSpace},
		"topics alter orders --unset iggy.f":  {"iggy.format", noFiles},
		"topics alter orders --set flush.ms=": {noFilesOrSpace},
		"groups alter jobs --set share.auto":  {"share.auto.offset.reset=", noFilesOrSpace},
		"groups alter --set share.auto":       {noFilesOrSpace},
		"cluster alter --set log.retention.b": {"log.retention.bytes=", noFilesOrSpace},
	} {
		require.Eventually(t, func() bool { return slices.Equal(want, complete(t, addr, line)) }, time.Minute, 10*time.Millisecond, line)
	}
}

func TestCompletionGivesUp(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	require.Equal(t, []string{noFiles}, complete(t, silent.Addr().String(), "consume --timeout 1h o"))
}
