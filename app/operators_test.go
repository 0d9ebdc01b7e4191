package app

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/internal/configs/config"
	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

func TestKafkaVariables(t *testing.T) {
	t.Parallel()
	require.Empty(t, kafkaVariables([]string{
		"KAFKA_HEAP_OPTS=-Xmx1G", "KAFKA_BOOTSTRAP_SERVERS=a", "KAFKA_GATEWAY_LOG__LEVEL=info", "KAFKA_PORT=tcp://10.0.0.1:9092", "KAFKA_SERVICE_HOST=10.0.0.1",
		"KAFKA_CONTROLLER_SERVICE_PORT_TCP=9093", "KAFKA_BROKER_PORT=tcp://10.0.0.1:9092", "KAFKA_BROKER_PORT_9092_TCP_ADDR=10.0.0.1",
	}))
	for name, want := range map[string]string{
		"KAFKA_CFG_LOG_DIRS":         "use the key storage.dir (KAFKA_GATEWAY_STORAGE__DIR)",
		"KAFKA_ADVERTISED_HOST_NAME": "use the key advertise",
		"KAFKA_ADVERTISED_PORT":      "use the key advertise",
		"KAFKA_NUM_PARTITIONS":       "topics.default_partitions",
		"KAFKA_LOG_RETENTION_HOURS":  "cluster alter --set log.retention.ms=VALUE",
		"KAFKA_PROCESS_ROLES":        "remove them",
		"KAFKA_CFG_UNHEARD_OF":       "remove them",

		"KAFKA_LISTENER_NAME_SASL__SSL_PLAIN_SASL_JAAS_CONFIG": "sasl.users_file",
		"KAFKA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH":         "tls.client_auth",
	} {
		findings := kafkaVariables([]string{name + "=x"})
		require.Len(t, findings, 1, name)
		require.Contains(t, findings[0].Text, name)
		require.Contains(t, findings[0].Remedy, want)
	}
	keys := defaults().keyTree().Keys()
	for _, pair := range kafkaKeys {
		require.True(t, slices.ContainsFunc(keys, func(k config.Key) bool { return k.Name == pair[1] }), pair)
	}
	// The last setting makes the start fail, after the warning.
	flags := []string{"--listen=127.0.0.1:1", "--admin.listen=", "--storage.dir=" + filepath.Join(write(t, ""), "data")}
	for _, command := range []string{"serve", "doctor"} {
		got := executeWith([]string{"KAFKA_SASL_JAAS_CONFIG=hunter2"}, append([]string{command}, flags...)...)
		require.Contains(t, got.out+got.err, "KAFKA_SASL_JAAS_CONFIG is a setting of Kafka", command)
		require.NotContains(t, got.out+got.err, "hunter2")
	}
}

func TestListsInVariablesAndFlags(t *testing.T) {
	t.Parallel()
	const key = "sasl.oauthbearer.expected_audience"
	for text, want := range map[string][]string{
		`["CN=a,O=b", 'c']`: {"CN=a,O=b", "c"}, `[a, b]`: {"a", "b"}, `[]`: nil, `a,b`: {"a", "b"}, `[a-z]`: {"[a-z]"}, `[a],[b]`: {"[a]", "[b]"},
		`[::1]:1,[::2]:2`: {"[::1]:1", "[::2]:2"},
	} {
		l, err := load("", []string{config.EnvName(key) + "=" + text}, nil)
		require.NoError(t, err, text)
		require.Equal(t, want, l.SASL.OAuthBearer.Audience, text)
		l, err = load("", nil, map[string]string{key: text})
		require.NoError(t, err, text)
		require.Equal(t, want, l.SASL.OAuthBearer.Audience, text)
	}
	_, err := load("", nil, map[string]string{key: `["a", "b"`})
	require.ErrorContains(t, err, "is not a valid list")

	l, err := load(write(t, "listeners: {my-edge: {listen: '127.0.0.1:1'}}"), []string{"KAFKA_GATEWAY_LISTENERS__MY_EDGE__LISTEN=127.0.0.1:2"}, nil)
	require.NoError(t, err)
	require.Len(t, l.Server.Listeners, 1)
	require.Equal(t, "127.0.0.1:2", l.Server.Listeners["my-edge"].Listen)
}

func TestValidationNeedsARegistry(t *testing.T) {
	t.Parallel()
	const topics = "plugins.schemaregistry.topics"
	_, err := load("", nil, map[string]string{topics: "orders"}, gateway.Plugins())
	require.ErrorContains(t, err, "plugins.schemaregistry.url: is required with topics")
	for key, value := range map[string]string{"plugins.schemaregistry.url": "http://127.0.0.1:1", "registry.listen": "127.0.0.1:0", "dev": "true"} {
		_, err := load("", nil, map[string]string{topics: "orders", key: value}, gateway.Plugins())
		require.NoError(t, err, key)
	}
}

func TestDoctorChecksTheRegistry(t *testing.T) {
	t.Parallel()
	registry := schemastest.Connect(t)
	registry.Register(t, "orders-value", sr.Schema{Schema: `"long"`})
	diagnose := func(url, topic string) (statuses string) {
		l, err := load("", nil, map[string]string{
			"plugins.schemaregistry.url": url, "plugins.schemaregistry.topics": "logs.*," + registry.Prefix + topic, "admin.schema_registry.url": url,
		}, gateway.Plugins())
		require.NoError(t, err)
		for _, f := range l.diagnoseDependencies(t.Context()) {
			statuses += string(f.Status) + " "
		}
		return statuses
	}
	require.Equal(t, "ok ok ", diagnose(registry.URL, "orders"))
	require.Equal(t, "warn ok ", diagnose(registry.URL, "misspelled"))
	require.Equal(t, "warn warn ", diagnose(registry.URL+","+registry.URL+"/wrong", "orders"))
	require.Equal(t, "fail warn ", diagnose(registry.URL+"/wrong", "orders"))
	require.Empty(t, withStandardPlugins(t).diagnoseDependencies(t.Context()))
}
