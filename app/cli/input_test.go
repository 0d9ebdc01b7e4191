package cli_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/test/ssltest"
	"github.com/iggykafka/gateway/plugin"
)

func TestCertificatesAsEditorsSaveThem(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(string) string{
		"byte order mark": func(pem string) string { return "\ufeff" + strings.ReplaceAll(pem, "\n", "\r\n") },
		"CR alone":        func(pem string) string { return strings.ReplaceAll(pem, "\n", "\r") },
		"indented":        func(pem string) string { return "  " + strings.ReplaceAll(pem, "\n", "\n  ") },
	} {
		dir, ca := t.TempDir(), ssltest.NewAuthority(t)
		own, trusted := ca.Issue(t, ssltest.Server()).Write(t, dir), ca.Write(t, dir)
		for _, file := range []string{own.Certificate, own.Key, trusted} {
			pem, err := os.ReadFile(file)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(file, []byte(change(string(pem))), 0o600))
		}
		addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) {
			c.Server.Protocol, c.TLS.Certificate, c.TLS.Key = "SSL", own.Certificate, own.Key
		}))
		_, err := execute(t, "topics", "list", "--bootstrap-server", "SSL://"+addr, "--ca", trusted)
		require.NoError(t, err, name)
		_, err = execute(t, "topics", "list", "--bootstrap-server", "SSL://"+addr)
		require.EqualError(t, err, "--bootstrap: SSL:// does not enable TLS; add --tls or --ca")
	}
}

func TestLibrdkafkaProperties(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	for addr, text := range map[string]string{
		g.saslSSL: "security.protocol=sasl_ssl\nsasl.mechanisms=SCRAM-SHA-512\nsasl.username=alice\nsasl.password=" + strings.ReplaceAll(password, `\`, `\\`),
		g.ssl:     "\ufeffsecurity.protocol = SSL \r\nssl.certificate.location=\\\r\n  " + g.client.Certificate + "\r\nssl.key.location=" + g.client.Key,
	} {
		_, err := execute(t, "topics", "list", "-b", addr, "--command-config", g.write(t, "kcat.conf", text+"\nssl.ca.location="+g.ca+"\nclient.id=${x"))
		require.NoError(t, err, text)
	}
}

func TestConnectionFilesAreLimited(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"--ca", "--cert", "--token-file", "--command-config", "--user=a --password-file"} {
		_, err := execute(t, strings.Fields("topics list "+flag+" /dev/zero")...)
		require.ErrorContains(t, err, "is larger than 1048576 bytes", flag)
	}
}

func TestTheTimeIsShownAsUnderstood(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	_, err := execute(t, "topics", "create", "t", "-b", addr)
	require.NoError(t, err)
	for _, line := range []string{"groups reset g -t t --to-time 1700000020", "offsets list --at 1700000020 --json", "consume t -o @1700000020:end"} {
		var notes bytes.Buffer
		require.NoError(t, cli.Run(t.Context(), strings.Fields(line+" -b "+addr), nil, io.Discard, &notes))
		require.Contains(t, notes.String(), "the time 2023-11-14T22:13:40Z\n", line)
	}
}

// interrupter cancels a command when it prints.
type interrupter context.CancelFunc

func (i interrupter) Write(p []byte) (int, error) {
	i()
	return len(p), nil
}

type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestConsumeCommitsExactlyWhatItPrinted(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	produce := func(value string) {
		_, err := executeWithInput(t, value, "produce", "t", "--allow-auto-topic-creation", "-b", addr)
		require.NoError(t, err)
	}
	consume := []string{"consume", "t", "-g", "g", "-b", addr}
	produce("first")
	require.ErrorIs(t, cli.Run(t.Context(), consume, nil, brokenPipe{}, io.Discard), io.ErrClosedPipe)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	require.NoError(t, cli.Run(ctx, consume, nil, interrupter(cancel), io.Discard), "Ctrl-C is not an error")
	produce("second")
	out, err := execute(t, append(consume, "-n", "1")...)
	require.NoError(t, err)
	require.Equal(t, "second\n", out)
}

func TestProduceReportsARejectedRecord(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	_, err := execute(t, "topics", "create", "t", "--set", "max.message.bytes=1000", "-b", addr)
	require.NoError(t, err)
	out, err := executeWithInput(t, strings.Repeat("x", 2000), "produce", "t", "-b", addr)
	require.ErrorContains(t, err, "line 1 was not produced: MESSAGE_TOO_LARGE")
	require.Empty(t, out)
}

func TestConsumeReachesAnEndWithoutARecord(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, plugin.New("hide", plugin.Filter{Topics: []string{"*"}, Fetch: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
		if string(r.Value) == "hidden" {
			return plugin.Reject("hidden")
		}
		return nil
	}}))
	for _, input := range []string{"shown\nhidden", "hidden"} {
		_, err := executeWithInput(t, input, "produce", "t", "--allow-auto-topic-creation", "-b", addr)
		require.NoError(t, err)
	}
	out, err := execute(t, "consume", "t", "-o", ":end", "-b", addr)
	require.NoError(t, err)
	require.Equal(t, "shown\n", out)
}

func TestOffsetPastTheEndWaitsForNewRecords(t *testing.T) {
	t.Parallel()
	s := &scenario{addr: gatewaytest.Start(t)}
	s.run(t, strings.Fields("topics create orders"))
	s.produce(t, "orders", 0, 3)
	for _, flag := range []string{"--num=1", "--group=g"} {
		printed := make(chan string)
		go func() { printed <- s.run(t, strings.Fields("consume orders -o 1000000 -n 1 -f %o "+flag)) }()
		for waiting := true; waiting; {
			select {
			case offset := <-printed:
				require.Regexp(t, `^([3-9]|\d\d+)$`, offset, flag)
				waiting = false
			case <-time.After(100 * time.Millisecond):
				s.produce(t, "orders", 0, 1)
			}
		}
	}
}
