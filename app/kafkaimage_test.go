package app

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/app/kafkaimage"
	"github.com/iggykafka/gateway/internal/configs/config"
)

const inDevImage = container.TranslateVar + "=true"

// executeAs runs a command line that begins with the binary's name.
func executeAs(t *testing.T, environ []string, input, line string) outcome {
	var out, errs bytes.Buffer
	words := strings.Fields(line)
	p := program{name: words[0], args: words[1:], environ: environ, in: strings.NewReader(input), out: &out, err: &errs, modules: []fx.Option{kafkaimage.Module}}
	return outcome{p.run(t.Context()), out.String(), errs.String()}
}

// serveInEnviron runs a gateway until the end of the test. It returns its address, and what follows its ready line.
func serveInEnviron(t *testing.T, environ ...string) (addr, rest string) {
	lines, out := io.Pipe()
	ended := make(chan int)
	go func(ctx context.Context) {
		code := program{args: []string{"--admin.listen="}, environ: environ, out: out, err: t.Output(), modules: []fx.Option{gateway.Plugins(), kafkaimage.Module}}.run(ctx)
		out.Close()
		ended <- code
	}(t.Context())
	t.Cleanup(func() { assert.Equal(t, exitOK, <-ended) })
	reader := bufio.NewReader(lines)
	ready, err := reader.ReadString('\n')
	require.NoError(t, err)
	following, _ := reader.Peek(reader.Buffered()) // all lines come in one write
	return strings.TrimSpace(ready[strings.LastIndex(ready, " "):]), string(following)
}

func TestKafkaVariablesApplyOnlyWhenAsked(t *testing.T) {
	t.Parallel()
	environ := []string{"KAFKA_NUM_PARTITIONS=3", "KAFKA_NODE_ID=4", "KAFKA_GATEWAY_NODE_ID=5", "KAFKA_LOG_RETENTION_HOURS=1", "KAFKA_JMX_PORT=1"}
	require.Regexp(t, `default_partitions +1 +default`, executeAs(t, environ, "", "kafka-gateway config").out)
	environ = append(environ, inDevImage)
	got := executeAs(t, environ, "", "kafka-gateway config")
	for _, want := range []string{`default_partitions +3 +env KAFKA_NUM_PARTITIONS`, `node_id +5 `, `retention.ms=3600000`, "Ignored: KAFKA_JMX_PORT\n"} {
		require.Regexp(t, want, got.out, got.err)
	}
	require.Contains(t, executeWith(environ, "config").err, "kafkaimage.Module")
}

func TestKafkaImageServes(t *testing.T) {
	const id = "c2hvcC1jbHVzdGVyLTAwMQ"
	addr, rest := serveInEnviron(t, inDevImage, "KAFKA_GATEWAY_LISTEN=127.0.0.1:0", "KAFKA_GATEWAY_ADVERTISE=", "KAFKA_LOG_DIRS="+t.TempDir(), "KAFKA_BROKER_ID=7",
		"CLUSTER_ID="+id, "KAFKA_CREATE_TOPICS=Shop.Orders:2:1:compact", "KAFKA_CFG_LOG_RETENTION_MINUTES=2", "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS=0")
	require.Contains(t, rest, "[KafkaServer id=7] started")
	for _, c := range []struct {
		line string
		code int
		want string
	}{
		{"kafka-cluster.sh cluster-id", 0, "Cluster ID: " + id},
		{"cub kafka-ready 1 60", 0, "^$"},
		{"cub kafka-ready 2 0.3", 1, "cub: "},
		{"kafka-broker-api-versions", 0, `id: 7 .*\n\tProduce\(0\)`},
		{"kafka-topics --describe --topic Shop.*", 0, "Shop.Orders\t.*PartitionCount: 2.*cleanup.policy=compact,retention.ms=120000"},
		{"kafka-topics --create --topic Shop.Orders", 1, "already exists"},
		{"kafka-topics --delete=false --topic Shop.Orders", 1, "exactly one of"},
		{"kafka-topics --delete --topic=", 1, "needs --topic"},
		{"kafka-topics --list --command-config x", 1, "use kafka-gateway topics"},
		{"kafka-consumer-groups --list", 1, "use kafka-gateway groups"},
		{"kafka-console-producer --topic lines --reader-property parse.key=true", 0, "^$"},
		{"kafka-console-consumer --topic lines --group g --from-beginning --max-messages 1", 0, "^one\nProcessed"},
		{"kafka-console-consumer --topic lines --group g --max-messages 1 --formatter-property print.key=true", 0, "^b\ttwo\nProcessed"},
	} {
		got := executeAs(t, nil, "a\tone\nb\ttwo\n", c.line+" --bootstrap-server "+addr)
		assert.Equal(t, c.code, got.code, c.line)
		assert.Regexp(t, c.want, got.out+got.err, c.line)
	}
}

func TestKafkasOwnData(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600))
	got := executeAs(t, []string{inDevImage, "KAFKA_LOG_DIRS=" + dir}, "", "kafka-gateway serve")
	require.Equal(t, exitFailed, got.code)
	require.Contains(t, got.err, "kafka-gateway migrate")
	require.NoDirExists(t, filepath.Join(dir, "topics"))

	ordinary := loaded{Config: DefaultConfig()}
	ordinary.Storage.Dir = dir
	require.NoError(t, ordinary.refuseKafkaData(nil))
	require.Contains(t, ordinary.environmentWarnings(nil)[0].Text, "Kafka's own data")
}

func TestImageConsoleIsNoMoreOpenThanKafka(t *testing.T) {
	t.Parallel()
	for want, variables := range map[string][]string{
		"0.0.0.0:9644": {"KAFKA_NODE_ID=1", "KAFKA_GATEWAY_DEV=true"},
		"":             {"KAFKA_GATEWAY_ADMIN__LISTEN="},
		"127.0.0.1:9644": {
			"KAFKA_LISTENERS=PLAINTEXT://[::1]:1", "KAFKA_AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer",
			"KAFKA_GATEWAY_LISTEN=127.0.0.1:1", "KAFKA_GATEWAY_AUTHORIZATION__AUTHORIZER=acls", "KAFKA_GATEWAY_PROTOCOL=SASL_SSL",
		},
	} {
		for _, variable := range variables {
			l, _, err := read(config.Sources{Environ: []string{inDevImage, variable}}, []fx.Option{kafkaimage.Module})
			require.NoError(t, err)
			assert.Equal(t, want, l.Admin.Listen, variable)
		}
	}
}
