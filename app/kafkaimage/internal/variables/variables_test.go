package variables

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	host = Host{Name: "box", Files: fstest.MapFS{}, OnVolume: func(path string) bool { return strings.HasPrefix(path, "/bitnami") }}
	keys = map[string]string{
		"broker.id": "node_id", "node.id": "node_id", "offsets.retention.minutes": "retention", "socket.request.max.bytes": "max_frame_size",
		"group.min.session.timeout.ms": "min_session",
	}
)

// translate takes variables without KAFKA_, and with " & " between them.
func translate(variables string) (map[string]string, error) {
	got, err := Translate(strings.Split("KAFKA_"+strings.ReplaceAll(variables, " & ", "\x00KAFKA_"), "\x00"), keys, host)
	values := map[string]string{"ignored": strings.Join(got.Ignored, ",")}
	for _, d := range slices.Concat(got.Keys, got.TopicDefaults) {
		values[d.Key] = d.Value
	}
	return values, err
}

func TestTranslate(t *testing.T) {
	for _, c := range []struct{ variables, want string }{
		{"PORT=tcp://10.0.0.1:1", "listen=0.0.0.0:9092 advertise=localhost:9092 storage.dir=/bitnami/kafka/data ignored="},
		{"CFG_NODE_ID=0 & BROKER_ID=3", "advertise=box:9092 node_id=0"},
		{"GROUP_MIN_SESSION_TIMEOUT_MS=0 & CREATE_TOPICS=a:2:1:", "min_session=1ms startup_topics.a.partitions=2"},
		{"BROKER_ID=-1", "node_id= ignored=KAFKA_BROKER_ID"},
		{"ADVERTISED_LISTENERS=PLAINTEXT://a:1", "listen=0.0.0.0:1 advertise=a:1"},
		{"CFG_ADVERTISED_LISTENERS=PLAINTEXT://:1", "listen=0.0.0.0:9092 advertise=box:1"},
		{"ADVERTISED_HOST_NAME=a & ADVERTISED_PORT=1 & PORT=2", "listen=0.0.0.0:2 advertise=a:1"},
		{"LISTENERS=PLAINTEXT://[::1]:1 & CFG_LISTENERS=PLAINTEXT://:2", "listen=[::1]:1 advertise=[::1]:1 ignored=KAFKA_CFG_LISTENERS"},
		{"LISTENERS=CONTROLLER://:1,RAFT://:2,PLAINTEXT://:3 & CONTROLLER_LISTENER_NAMES=raft", "listen=0.0.0.0:3 listeners.controller.listen= listeners.raft.listen="},
		{"LISTENERS=TC-0://:1, default://:2, PLAINTEXT://:9092, & LISTENER_SECURITY_PROTOCOL_MAP=tc-0:plaintext, DEFAULT:PLAINTEXT,SSL:SSL",
			"listen=0.0.0.0:9092 listeners.tc-0.advertise=box:1 listeners.kafka_default.listen=0.0.0.0:2"},
		{"LOG_RETENTION_HOURS=1 & LOG_RETENTION_MS=5 & LOG_ROLL_HOURS=1", "retention.ms=5 segment.ms=3600000 ignored=KAFKA_LOG_RETENTION_HOURS"},
		{"LOG_RETENTION_HOURS=-1 & OFFSETS_RETENTION_MINUTES=2147483647", "retention.ms=-1 retention=876000h0m0s"},
		{"SOCKET_REQUEST_MAX_BYTES=1000 & CLUSTER_ID=short", "max_frame_size= ignored=KAFKA_CLUSTER_ID,KAFKA_SOCKET_REQUEST_MAX_BYTES"},
		{"LOG_DIRS=/a,/b & SSL_ENDPOINT_IDENTIFICATION_ALGORITHM= & SECURITY_INTER_BROKER_PROTOCOL=PLAINTEXT", "storage.dir=/a"},
		{"CREATE_TOPICS=A.b:2:1\nc,", "startup_topics.A+b.name=A.b startup_topics.A+b.partitions=2 startup_topics.c.partitions=0"},
		{"AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer & ALLOW_EVERYONE_IF_NO_ACL_FOUND=yes",
			"authorization.authorizer=acls authorization.allow_if_no_acl=false"},
	} {
		got, err := translate(c.variables)
		require.NoError(t, err, c.variables)
		for pair := range strings.FieldsSeq(c.want) {
			key, want, _ := strings.Cut(pair, "=")
			assert.Equal(t, want, got[key], "%s with %s", key, c.variables)
		}
	}
}

func TestRefusals(t *testing.T) {
	for want, cases := range map[string][]string{
		"sasl.mechanisms": {
			"ADVERTISED_LISTENERS=SASL_SSL://a:1", "LISTENERS=x://:1 & CFG_LISTENER_SECURITY_PROTOCOL_MAP=X:PLAINTEXT, x : sasl_plaintext",
			"LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:SASL_PLAINTEXT", "OPTS=-Djava.security.auth.login.config=/hunter2",
			"LISTENER_NAME_A_PLAIN_SASL_JAAS_CONFIG=hunter2", "CLIENT_PASSWORDS=hunter2", "SECURITY_INTER_BROKER_PROTOCOL=SASL_SSL",
			"LISTENERS=PLAINTEXT://:1 & CFG_LISTENERS=SASL_SSL://:1", "ADVERTISED_LISTENERS=PLAINTEXT://a:1 & CFG_ADVERTISED_LISTENERS=SASL_SSL://a:1",
			"LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT & CFG_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:SASL_SSL",
		},
		"tls.certificate": {"LISTENERS=SSL://:1", "CFG_SSL_KEY_PASSWORD=hunter2", "TLS_TYPE=PEM"},
		"authorization.authorizer": {
			"AUTHORIZER_CLASS_NAME=example.StandardAuthorizer", "CREATE_TOPIC_POLICY_CLASS_NAME=example.Policy",
			"AUTHORIZER_CLASS_NAME=kafka.security.authorizer.AclAuthorizer & CFG_AUTHORIZER_CLASS_NAME=example.Other",
		},
		"the value itself":        {"CFG_LISTENER_SECURITY_PROTOCOL_MAP_FILE=/map", "OPTS_FILE=/opts", "LISTENERS_COMMAND=hunter2"},
		"scale_out.enabled":       {"CONTROLLER_QUORUM_VOTERS=1@a:1,2@b:1", "PROCESS_ROLES=controller", "OFFSETS_TOPIC_REPLICATION_FACTOR=3", "CREATE_TOPICS=a:1:2"},
		"no known protocol":       {"LISTENERS=SECURE://:1"},
		"no listener for clients": {"LISTENERS=CONTROLLER://:1", "LISTENERS=,"},
		"is missing":              {"LISTENERS=A://:1 & ADVERTISED_LISTENERS=PLAINTEXT://a:1"},
		"two listeners":           {"LISTENERS=PLAINTEXT://:1,plaintext://:2"},
		"is not":                  {"LISTENERS=a:1", "LOG_RETENTION_HOURS=soon", "CREATE_TOPICS=a:many"},
	} {
		for _, variables := range cases {
			_, err := translate(variables)
			require.ErrorContains(t, err, want, variables)
			require.Regexp(t, `^KAFKA_\w+: `, err.Error())
			require.NotContains(t, err.Error(), "hunter2")
		}
	}
	mounted := host
	mounted.Files = fstest.MapFS{"mnt/shared/config/server.properties": {}}
	_, err := Translate(nil, nil, mounted)
	require.ErrorContains(t, err, "does not read Kafka's files")
	_, err = Translate([]string{"_JAVA_OPTIONS=-Djava.security.auth.login.config=/jaas"}, nil, host)
	require.ErrorContains(t, err, "asks for SASL")
}

// Whatever is accepted has a listener, and a listener with TLS is refused whatever surrounds it.
func FuzzTranslate(f *testing.F) {
	f.Add("A://:1,CONTROLLER://[::]:2", "A://a:1", "A:PLAINTEXT", "a:1:1:compact")
	f.Fuzz(func(t *testing.T, bound, advertised, protocols, topics string) {
		rest := " & ADVERTISED_LISTENERS=" + advertised + " & LISTENER_SECURITY_PROTOCOL_MAP=SECRET:SSL," + protocols + " & CREATE_TOPICS=" + topics
		if got, err := translate("LISTENERS=" + bound + rest); err == nil {
			require.NotEmpty(t, got["listen"])
			require.NotEmpty(t, got["advertise"])
		}
		_, err := translate("LISTENERS=SECRET://:9," + bound + rest)
		require.Error(t, err)
	})
}
