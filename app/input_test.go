package app

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/internal/configs/config"
)

func TestSpellingsMeanTheSameInEverySource(t *testing.T) {
	t.Parallel()
	flags := map[string]string{
		"topics.default_partitions": "010", "memory_budget": "1GB", "request_memory": "32Mi", "groups.offsets_retention": "14d",
		"groups.memory_budget": "1.5GiB", "quotas.producer_byte_rate": "10MiB", "storage.sync": "yes", "groups.retain_client_identity": "on",
		"protocol": "plaintext", "log.level": "WARN", "sasl.mechanisms": "plain, scram-sha-256", "tls.min_version": "tlsv1.3",
		"listen": "PLAINTEXT://localhost:9092", "advertise": "PLAINTEXT://kafka", "admin.listen": "http://localhost:9644/",
		"storage.dir": "~/kafka-data", "sasl.users_file": "${DATA_DIR}/users",
	}
	want := DefaultConfig()
	want.Topics.DefaultPartitions, want.Server.MemoryBudget, want.Server.RequestMemory, want.Groups.OffsetsRetention = 10, 1e9, 32<<20, 336*time.Hour
	want.Groups.MemoryBudget, want.Quotas.ProducerByteRate, want.Storage.Sync, want.Groups.RetainClientIdentity = 3<<29, 10<<20, true, "true"
	want.Log.Level, want.SASL.Logins.Mechanisms, want.TLS.MinVersion = "warn", []string{"PLAIN", "SCRAM-SHA-256"}, "TLSv1.3"
	want.Server.Listen, want.Server.Advertise, want.Admin.Listen = "localhost:9092", "kafka", "localhost:9644"
	want.Storage.Dir, want.SASL.Users.UsersFile = "/home/u/kafka-data", "/srv/users"

	var file strings.Builder
	var environ []string
	for key, value := range flags {
		file.WriteString(key + ": " + value + "\n")
		environ = append(environ, config.EnvName(key)+"="+value)
	}
	for name, from := range map[string]config.Sources{"file": {File: write(t, file.String())}, "environment": {Environ: environ}, "flags": {Flags: flags}} {
		l, err := load(from.File, append(from.Environ, "HOME=/home/u", "DATA_DIR=/srv"), from.Flags, gateway.Plugins())
		require.NoError(t, err, name)
		require.Equal(t, want, l.Config, name)
	}
}

func TestErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{
		"storage:\n\tdir: x\n":                         "line 2: is indented with a tab",
		"listen: [::1]:9092\n":                         "line 1: write an IPv6 address in quotes",
		"listeners=PLAINTEXT://:9092\nlog.dirs=data\n": "is not YAML but has lines of the form key=value; config.example.yaml shows the format, and docs/reference/migration.md",
		"storage:\n  dir: ${DATA_DIR}\n":               `storage.dir: "${DATA_DIR}" needs the environment variable DATA_DIR, which is not set`,
		"listen: SSL://localhost:9092":                 "listen: remove SSL:// and set the security protocol in protocol, which is now PLAINTEXT",
		"listen: tcp://u:hunter2@localhost:9092":       "listen: an address must not contain a user name or password",
		"```yaml\nnode_id: 1\n```\n":                   "line 1: remove the Markdown code fence",
		"log:\u00a0{}\nnode_id: 1\n":                   "line 1: has a non-breaking space",
		"memory_budget: 512M":                          "write 512MiB for powers of 1024, or 512MB for powers of 1000",
		"max_connections: 1,000":                       "without thousands separators",
	} {
		_, found := faults(t, content, nil, nil)
		require.Len(t, found, 1, content)
		assert.Contains(t, found[0], want)
	}
}

func TestVariablesOfAnyKubernetesService(t *testing.T) {
	t.Parallel()
	var environ []string
	for _, service := range []string{"METRICS", "HEADLESS_0", "LISTENERS__A", "CONFIG"} {
		for _, variable := range []string{
			"SERVICE_HOST=10.0.0.1", "SERVICE_PORT=9644", "SERVICE_PORT_HTTP_ADMIN=9644", "PORT=tcp://10.0.0.1:9644",
			"PORT_9644_TCP=tcp://10.0.0.1:9644", "PORT_9644_TCP_PROTO=tcp", "PORT_9644_TCP_PORT=9644", "PORT_53_UDP_ADDR=10.0.0.1",
		} {
			environ = append(environ, "KAFKA_GATEWAY_"+service+"_"+variable)
		}
	}
	l, err := load("", environ, nil)
	require.NoError(t, err)
	require.Equal(t, DefaultConfig(), l.Config)
	_, err = load("", []string{"KAFKA_GATEWAY_ADMIN_PORT=9644"}, nil)
	require.ErrorContains(t, err, "admin_port: unknown key", "a person wrote this one")
}

// The first release took "~/data" literally, so that is where its data is.
func TestExistingDirectoryWithALiteralNameIsKept(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.MkdirAll("~/data", 0o700))
	l, err := load("", []string{"HOME=/home/u"}, map[string]string{"storage.dir": "~/data"})
	require.NoError(t, err)
	require.Equal(t, "~/data", l.Storage.Dir)
}
