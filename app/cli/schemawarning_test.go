package cli_test

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestCommandsWarnOfAnAmbiguousSchema(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Registry.Listen = "127.0.0.1:0" }))
	run := func(input, line string) (out, notes string) {
		var stdout, stderr strings.Builder
		args := append(strings.Fields(line), "-b", addr)
		require.NoError(t, cli.RunWithInput(t.Context(), args, nil, strings.NewReader(input), &stdout, &stderr), line)
		return stdout.String(), stderr.String()
	}
	run(`{"type":"enum","name":"Unit","symbols":["EUR"]}`, "schemas create unit - --type avro")
	run(`{"type":"enum","name":"Unit","symbols":["USD","EUR"]}`, "schemas create unit - --type avro")
	_, notes := run(`{"type":"record","name":"Buyer","fields":[{"name":"unit","type":"Unit"}]}`, "schemas create buyer - --type avro --reference Unit=unit:1")
	require.NotContains(t, notes, "warning")

	const schema = `{"type":"record","name":"Order","fields":[{"name":"buyer","type":"Buyer"},{"name":"unit","type":"Unit"}]}`
	const flags = " orders-value - --type avro --reference Buyer=buyer:1 --reference Unit=unit:2"
	const value = `{"buyer":{"unit":"EUR"},"unit":"EUR"}`
	for _, step := range [][2]string{
		{schema, "schemas check" + flags}, {schema, "schemas create" + flags}, {value, "produce orders --registry builtin --allow-auto-topic-creation"},
	} {
		_, notes := run(step[0], step[1])
		require.Regexp(t, "warning: subject orders-value: .*of Unit, Java uses version 1 of subject unit, Python uses version 2 .*; move all references to one version\n", notes)
	}
	out, _ := run("", "consume orders -o :end -f %v{hex}")
	require.Equal(t, "0000000004"+"0000", out, "Java has EUR first")
	out, notes = run("", "consume orders -o :end --registry builtin")
	require.Equal(t, value+"\n", out)
	require.Contains(t, notes, "the value may be misread: the schema reaches several versions of one type")

	out, _ = run("", "consume orders -o :end --json --registry builtin")
	err := cli.RunWithInput(t.Context(), strings.Fields("produce orders -f json --registry builtin -b "+addr), nil, strings.NewReader(out), io.Discard, io.Discard)
	require.ErrorContains(t, err, "the value was decoded with a warning (the schema reaches several versions of one type")
	require.ErrorContains(t, err, "--registry ''", "leaving the flag out would use a profile's registry")
}
