package cli_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/internal/test/ssltest"
	"github.com/iggykafka/gateway/plugin"
	"github.com/iggykafka/gateway/plugin/jsonschema"
)

// produce runs the command, and returns its warnings.
func produce(t *testing.T, input, args string) (string, error) {
	var warnings strings.Builder
	err := cli.RunWithInput(t.Context(), strings.Fields("produce "+args), nil, strings.NewReader(input), io.Discard, &warnings)
	return warnings.String(), err
}

func mustExecute(t *testing.T, args string) string {
	t.Helper()
	out, err := execute(t, strings.Fields(args)...)
	require.NoError(t, err, args)
	return out
}

func TestProducePartitions(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	const named = `{"partition":2,"key":"a","value":"x"}` // the key alone selects partition 1
	for i, test := range []struct{ input, flags, want string }{
		{named, "-f json", "2"},
		{`{"partition":0.0,"key":"a","value":"x"}`, "-f json", "0"},
		{`{"key":"a","value":"x"}`, "-f json", "1"},
		{named, "-f json -p 0", "0"},
		{named, "-f json -p -1", "1"},
		{named, "-f json --partition-by-key", "1"},
		{"2,a,x\n", `-f %p,%k,%v\n`, "2"},
		{"0,a,x;", `-f %p,%k,%v;`, "0"},
		{"\na,x\n", `-f %k,%v\n`, "1"},
	} {
		topic := fmt.Sprintf("t%d -b %s ", i, addr)
		mustExecute(t, "topics create -p 3 "+topic)
		warnings, err := produce(t, test.input, topic+test.flags)
		require.NoError(t, err, test)
		require.Empty(t, warnings, test)
		require.Equal(t, test.want, mustExecute(t, "consume -o :end -f %p "+topic), test)
	}
	for _, topic := range []string{"t0", "created --allow-auto-topic-creation"} {
		_, err := produce(t, `{"partition":3,"value":"x"}`, topic+" -f json -b "+addr)
		require.ErrorContains(t, err, "has no partition 3; add partitions to it, or override the input with --partition-by-key")
	}
}

func TestProduceWarnsOnce(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t)
	mustExecute(t, "topics create t --set retention.ms=-1 -b "+addr)
	for _, test := range []struct{ input, flags, want string }{
		{`{"key":"a"}`, "-f json", `has no "value", so it is written as a tombstone`},
		{`{"key":"a"}`, "-f json -Z", ""},
		{`{"key":"a","value":null}`, "-f json", ""},
		{`{"value_base64":"/w==","timestamp":1700000000000,"topic":"t"}`, "-f json", ""},
		{`{"value":"v","timestamp":1798272000}`, "-f json", "has the timestamp 1798272000, which looks like seconds"},
		{"1798272000,v", `-f %d,%v\n`, "has the timestamp 1798272000, which looks like seconds"},
		{`{"value":"v","topic":"other"}`, "-f json", "names another topic, which is ignored"},
		{"other,v", `-f %t,%v\n`, "names another topic, which is ignored"},
		{`{"value":"v","offset":0}`, "-f json", "has an offset, which is ignored"},
		{"0,v", `-f %o,%v\n`, "has an offset, which is ignored"},
		{"0,v", `-f %x,%v\n`, "has a leader epoch, a producer ID or a producer epoch, which is ignored"},
		{"a\rb", "", "has a CR, which does not end a line"},
	} {
		warnings, err := produce(t, strings.Repeat(test.input+"\n", 2), "t --allow-auto-topic-creation -b "+addr+" "+test.flags)
		require.NoError(t, err, test)
		if test.want == "" {
			require.Empty(t, warnings, test)
			continue
		}
		require.Contains(t, warnings, "kafka-gateway: warning: line 1 "+test.want)
		require.Equal(t, 1, strings.Count(warnings, "\n"), warnings)
	}
	for _, timestamp := range []string{"1798272000000000", "1798272000000000000"} {
		_, err := produce(t, `{"value":"v","timestamp":`+timestamp+"}", "t -f json -b "+addr)
		require.ErrorContains(t, err, "not microseconds or nanoseconds")
	}
}

func TestProduceNamesTheRejectedLine(t *testing.T) {
	t.Parallel()
	g, ca := guarded{folder: t.TempDir()}, ssltest.NewAuthority(t)
	own := ca.Issue(t, ssltest.Server()).Write(t, g.folder)
	schema := g.write(t, "order.json", `{"properties":{"total":{"minimum":0}}}`)
	connection := " --ca " + ca.Write(t, g.folder) + " -b " + gatewaytest.Start(t,
		gatewaytest.Config(func(c *app.Config) { c.Server.Protocol, c.TLS.Certificate, c.TLS.Key = "SSL", own.Certificate, own.Key }),
		pluginconfig.Override(func(s *jsonschema.Settings) {
			s.Rules = map[string]jsonschema.Rule{"order": {Topics: []string{"orders"}, Schema: schema}}
		}),
		plugin.New("check", plugin.Filter{Topics: []string{"filtered"}, Produce: func(_ context.Context, _ handler.Call, r *plugin.Record) error {
			if string(r.Value) == "bad" {
				return plugin.Reject("not \x1b[2J allowed")
			}
			return nil
		}}))
	mustExecute(t, "topics create orders filtered compacted -p 3"+connection)
	mustExecute(t, "topics alter compacted --set cleanup.policy=compact"+connection)
	var many strings.Builder // several batches in each partition
	for i := range 300 {
		fmt.Fprintf(&many, "%d,good\n", i)
	}
	for _, test := range []struct{ input, args, want string }{
		{"{\"total\":1}\n{\"total\":-1}\n{\"total\":2}\n", "orders", `^line 2 was not produced: INVALID_RECORD: value does not match schema order: .*minimum`},
		{"bad\ngood\n", "filtered", `^line 1 was not produced: INVALID_RECORD: not \\x1b\[2J allowed$`},
		{many.String() + "k,bad\n" + many.String(), `filtered -f %k,%v\n --max-message-bytes 512`, `^line 301 was not produced: INVALID_RECORD: not `},
		{"\n" + `{"key":"k","value":"v"}` + "\n" + `{"value":"v"}`, "compacted -f json -p 0", `^record 2 \(line 3\) was not produced: INVALID_RECORD: .*key`},
	} {
		_, err := produce(t, test.input, test.args+connection)
		require.Error(t, err, test.args)
		require.Regexp(t, test.want, err.Error())
	}
}

func TestStoresAreRecognizedByContent(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	list := func(truststore, more string) error {
		_, err := execute(t, "topics", "list", "-b", g.ssl, "--command-config", g.write(t, "client.properties",
			"security.protocol=SSL\rssl.truststore.location=\\\r "+truststore+"\r"+more+
				"\rssl.certificate.location="+g.client.Certificate+"\rssl.key.location="+g.client.Key))
		return err
	}
	require.NoError(t, list(g.ca, ""))
	require.NoError(t, list(g.ca, "ssl.truststore.type=JKS"))
	der := ssltest.NewAuthority(t).Issue(t, ssltest.Server()).Pair(t).Certificate[0]
	for content, want := range map[string]string{
		"\xfe\xed\xfe\xed\x00\x00\x00\x02": "is a damaged JKS store",
		"\x30\x82\x0a\x00\x02\x01\x03\x30": "is a damaged PKCS12 store",
		string(der):                        "is a DER certificate",
		"":                                 "contains no PEM certificate",
	} {
		store := g.write(t, "store", content)
		require.ErrorContains(t, list(store, ""), "ssl.truststore.location: "+store+" "+want)
		_, err := execute(t, "topics", "list", "-b", g.ssl, "--ca", store)
		require.ErrorContains(t, err, "--ca "+store+" "+want)
	}
}
