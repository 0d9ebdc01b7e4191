//go:build clients

package containers

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// testStartScripts calls each start script with a variable that docker exec does not have.
func testStartScripts(t *testing.T, e engine) {
	for _, script := range []string{
		"touch /opt/kafka/start.sh; exec /__cacert_entrypoint.sh /etc/kafka/docker/run",
		"zookeeper-server-start none & : >/etc/confluent/docker/ensure; exec /etc/confluent/docker/run",
		"exec /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh",
		"exec start-kafka.sh",
	} {
		c := e.start(t, spec{
			environ: []string{"KAFKA_LISTENERS=PLAINTEXT://:9093,TC-0://:9094,", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=TC-0:PLAINTEXT,PLAINTEXT:PLAINTEXT,"},
			command: []string{"bash", "-ec", "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:32768,TC-0://$(hostname -i):9094,; " + script},
		})
		c.awaitLog(t, "Kafka Server started")
		c.awaitHealth(t)
		require.Regexp(t, `\nadvertise +"localhost:32768" +env KAFKA_ADVERTISED_LISTENERS\n`, c.run(t, "kafka-gateway", "config"))
		require.Contains(t, c.run(t, "sh", "-ec", "kafka-gateway topics create a; echo teapot | kafka-gateway produce a; kafka-gateway consume a -o :end"), "teapot")
		c.stop(t)
	}
}

func testRefusals(t *testing.T, e engine) {
	for script, want := range map[string]string{
		"export KAFKA_LISTENERS=SASL_SSL://:9092":   "sasl.mechanisms",
		"touch /var/lib/kafka/data/meta.properties": "kafka-gateway migrate",
		"touch /kafka/meta.properties":              "kafka-gateway migrate",
		"export KAFKA_LOG_DIRS=/srv/kafka":          "it is on no volume",
		"export KAFKA_LOG_DIRS=/data/kafka":         "runs as user 1000, and /data belongs to user 0; run: docker run",
	} {
		c := e.start(t, spec{volumes: []string{"/data"}, command: []string{"sh", "-ec", script + "; exec /etc/kafka/docker/run"}})
		c.awaitLog(t, want)
		require.NotEqual(t, "0", c.awaitExit(t))
		require.NotContains(t, c.log.String(), "Testcontainers")
	}
	c := e.start(t, spec{command: []string{"sleep", "1h"}})
	for tool := range strings.FieldsSeq(c.run(t, "sh", "-c", "ls /opt/kafka/bin/*.sh")) {
		out, err := c.command(tool, "--unheard-of").CombinedOutput()
		require.Error(t, err, tool)
		require.Contains(t, string(out), "; use kafka-gateway ", tool)
	}
}
