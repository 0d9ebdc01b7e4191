//go:build clients

package cli

import (
	"bytes"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

// imageCalls are command lines, each with its input after " <".
var imageCalls = []string{
	"topics --list",
	"topics --describe",
	"topics --create --topic orders --partitions 3 --replication-factor 1 --config retention.ms=60000 --config cleanup.policy=compact,delete --config segment.bytes=2000000",
	"topics --create --topic orders",
	"topics --create --topic orders --if-not-exists",
	"topics --create --topic=a.b",
	"topics --create --topic a_b",
	"topics --create --topic wr/ong",
	"topics --create --topic wrong --partitions 0",
	"topics --create --topic wrong --partitions -1",
	"topics --create --topic wrong --replication-factor 3",
	"topics --create --topic wrong --replication-factor 0",
	"topics --create --topic wrong --config retention.ms",
	"topics --create --topic wrong --config unheard.of=1",
	"topics --list",
	"topics --list --exclude-internal --topic ord.*,other",
	"topics --list --topic absent",
	"topics --describe --topic orders",
	"topics --describe --topic a.b",
	"topics --describe --topic absent",
	"topics --describe --topic absent --if-exists",
	"topics --alter --topic orders --partitions 4",
	"topics --alter --topic orders --partitions 2",
	"topics --alter --topic absent --partitions 2",
	"topics --alter --topic absent --partitions 2 --if-exists",
	"topics --delete --topic a.*",
	"topics --delete --topic a.b",
	"topics --delete --topic a.b --if-exists",
	"topics --list",
	"topics --list --create",
	"topics --delete",
	"topics --list --unheard-of",
	"topics --alter --topic orders --partitions 9 --config retention.ms=1",
	"cluster cluster-id",
	"broker-api-versions",
	"console-producer --topic lines <one\n\ntwo\r\nthree",
	"console-producer --topic lines --sync --property parse.key=true --property key.separator=: <k:v:w\n",
	"console-producer --topic lines --reader-property parse.key=true <no key\n",
	"console-producer --topic lines --reader-property parse.key=true --reader-property ignore.error=true <no key\n",
	"console-producer --topic lines --reader-property parse.key=true --reader-property parse.headers=true --reader-property null.marker=- <a:1,b:-\t-\t-\n",
	"console-producer --topic orders --reader-property parse.key=true <customer\tv\n",
	"console-producer --topic orders <a compacted topic needs a key\n",
	"console-producer --topic orders --sync <a compacted topic needs a key\n",
	"console-consumer --topic lines --from-beginning --max-messages 7",
	"console-consumer --topic lines --from-beginning --max-messages 7 --property print.key=true --property print.headers=true --property key.separator=|",
	"console-consumer --topic lines --partition 0 --offset 2 --max-messages 1 --formatter-property print.offset=true --formatter-property print.timestamp=true",
	"console-consumer --include ord.* --from-beginning --max-messages 1 --isolation-level read_committed --formatter-property print.partition=true",
	"console-consumer --topic lines --group billing --from-beginning --max-messages 2",
	"console-consumer --topic lines --group billing --from-beginning --max-messages 2",
	"console-consumer --topic lines --group late --timeout-ms 5000",
	"console-producer --topic lines <in between\n",
	"console-consumer --topic lines --group late --max-messages 1 --timeout-ms 30000",
	"console-consumer --topic lines --offset 1",
}

var differsByRun = regexp.MustCompile(`(TopicId: |Cluster ID: )[\w-]{22}|(CreateTime:|127\.0\.0\.1:)\d+`)

// The development image's tools and Kafka's each get a gateway, and the same command lines.
func TestImageToolsMatchKafkas(t *testing.T) {
	kafka := startTools(t, install(t, "4.4"))
	binary := string(processtest.Build(t))
	forKafka, forImage := gatewaytest.Start(t), gatewaytest.Start(t)
	for _, call := range imageCalls {
		line, input, _ := strings.Cut(call, " <")
		want := kafka.run(input, strings.Fields("kafka-"+line+" --bootstrap-server "+forKafka)...)

		var stdout, stderr bytes.Buffer
		cmd := exec.CommandContext(t.Context(), binary)
		cmd.Args = strings.Fields("kafka-" + line + " --bootstrap-server " + forImage)
		cmd.Env = processtest.Environ(t)
		cmd.Stdin = strings.NewReader(input)
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		if err := cmd.Run(); err != nil {
			require.ErrorAs(t, err, new(*exec.ExitError))
		}
		assert.Equal(t, want.code, cmd.ProcessState.ExitCode(), "%s\n%.400s\n%s", call, want.stderr, &stderr)
		assert.Equal(t, differsByRun.ReplaceAllString(want.stdout, "$1$2"), differsByRun.ReplaceAllString(stdout.String(), "$1$2"), call)
		total := regexp.MustCompile("Processed a total .*")
		assert.Equal(t, total.FindString(want.stderr), total.FindString(stderr.String()), call)
	}
}
