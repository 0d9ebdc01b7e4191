package cli_test

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

// Characters that move a terminal's cursor, change its colours or reverse a line: ESC, the one-byte
// CSI of C1, a carriage return, right-to-left override, an invisible character, and invalid UTF-8.
const hostile = "g\x1b[2J\u009b31m\r\t\u202e\u200b\x7f\xff"

// requirePlain fails the test if a text contains terminal control characters.
func requirePlain(t *testing.T, text string) {
	t.Helper()
	for _, r := range text {
		require.True(t, r == '\n' || unicode.IsGraphic(r), "%q in %q", r, text)
	}
}

// Names from untrusted clients are escaped for the terminal. JSON output preserves their value.
func TestHostileNames(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = "durable" }))
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()
	admin := kadm.NewClient(client)
	_, err = admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
	require.NoError(t, err)
	name := strings.ToValidUTF8(hostile, "\U0001f600")
	require.NoError(t, admin.CommitAllOffsets(t.Context(), name, kadm.OffsetsFromRecords(kgo.Record{Topic: "orders"})))

	for _, command := range [][]string{{"groups", "list"}, {"groups", "describe", "--all"}, {"groups", "describe", name}} {
		text, err := execute(t, append(command, "--bootstrap", addr)...)
		require.NoError(t, err)
		require.Contains(t, text, `g\x1b[2J\u009b31m`)
		requirePlain(t, text)

		text, err = execute(t, append(command, "--bootstrap", addr, "--json")...)
		require.NoError(t, err)
		requirePlain(t, text)
		var found []struct{ Group string }
		require.NoError(t, json.Unmarshal([]byte(text), &found))
		require.Equal(t, name, found[0].Group)
	}
}

// A line break in a name cannot forge a line of an error; those between failures stay.
func TestHostileNamesInErrors(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	for _, command := range [][]string{{"groups", "delete"}, {"groups", "describe"}, {"topics", "delete"}, {"topics", "create"}} {
		_, err := execute(t, append(command, "a\nforged\x1b[2J", "b\u202e", "--bootstrap", addr)...)
		require.ErrorContains(t, err, `a\nforged\x1b[2J`, command)
		requirePlain(t, err.Error())
		require.Equal(t, 1, strings.Count(err.Error(), "\n"), "%v: %v", command, err)
	}
}

func TestPrintable(t *testing.T) {
	t.Parallel()
	require.Equal(t, `g\x1b[2J\u009b31m\r\t\u202e\u200b\x7f\xff`, cli.Printable(hostile))
	require.Equal(t, "größe 数 🙂", cli.Printable("größe 数 🙂"))
	var out strings.Builder
	require.NoError(t, cli.WriteJSON(&out, []string{"\u009b\U000e0001<é\t"}))
	require.Equal(t, "[\n  \"\\u009b\\udb40\\udc01<é\\t\"\n]\n", out.String())
}
