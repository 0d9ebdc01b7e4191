//go:build clients && stress

package cli

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// TestStressStreamsExactlyOnce counts words while the application, the gateway, and then both are killed. Every
// word's committed counts must be 1, 2, 3 and so on up to its total.
func TestStressStreamsExactlyOnce(t *testing.T) {
	classPath := installExactlyOnceCount(t)
	for _, coordinator := range []string{"memory", "durable"} {
		t.Run(coordinator, func(t *testing.T) {
			eachKillable(t, coordinator, func(t *testing.T, g killable) {
				verify := feedWords(t, g)

				// The state directory holds the process ID, which is part of the transactional ID. With the same
				// directory, the new process fences the old one. With a new one, the old transaction times out.
				var application *exec.Cmd
				start := func(stateDir string) {
					application = java(classPath, "ExactlyOnceCount", g.addr, stateDir)
					startJava(t, application)
				}
				counts, stateDir := readCommitted(t, g.addr, "counts"), t.TempDir()
				start(stateDir)
				for _, fault := range []func(){
					g.restart,
					func() { require.NoError(t, application.Process.Kill()); start(stateDir) },
					g.restart,
					func() { require.NoError(t, application.Process.Kill()); g.restart(); start(t.TempDir()) },
				} {
					counts.awaitProgress()
					fault()
				}
				counts.awaitProgress()
				verify(counts)
			})
		})
	}
}

// TestStressStreamsProtocolInMemory is TestStreamsProtocol with a coordinator that loses the group in the restart.
func TestStressStreamsProtocolInMemory(t *testing.T) { testStreamsProtocol(t, "memory") }

// TestStressConnectExactlyOnce copies a growing file with an exactly-once source while the gateway and then the
// worker are killed. The topic must have each line once, in order.
func TestStressConnectExactlyOnce(t *testing.T) {
	classPath := installConnect(t)
	eachKillable(t, "durable", func(t *testing.T, g killable) {
		createTopic(t, g.addr, "lines", 1, nil)
		file, err := os.Create(filepath.Join(t.TempDir(), "lines"))
		require.NoError(t, err)
		t.Cleanup(func() { file.Close() })
		stop := feed(t, func(i int) error {
			_, err := fmt.Fprintln(file, i)
			return err
		})

		w := worker{t, "http://" + porttest.Address(t)}
		properties := writeProperties(t, `
bootstrap.servers=%s
listeners=%s
group.id=connect
exactly.once.source.support=enabled
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
plugin.discovery=service_load
scheduled.rebalance.max.delay.ms=0
config.storage.topic=connect-configs
config.storage.replication.factor=1
offset.storage.topic=connect-offsets
offset.storage.replication.factor=1
status.storage.topic=connect-status
status.storage.replication.factor=1
`, g.addr, w.url)
		start := func() *exec.Cmd {
			cmd := java(classPath, "org.apache.kafka.connect.cli.ConnectDistributed", properties)
			startJava(t, cmd)
			return cmd
		}
		first := start()
		w.request(http.MethodPut, "/connectors/file/config", map[string]string{
			"connector.class": "FileStreamSource", "file": file.Name(), "topic": "lines", "exactly.once.support": "required",
		})

		lines := readCommitted(t, g.addr, "lines")
		lines.awaitProgress()
		g.restart()
		lines.awaitProgress()
		require.NoError(t, first.Process.Kill())
		start()
		lines.awaitProgress()
		want := make([]string, stop())
		lines.awaitTotal(len(want))
		for i := range want {
			want[i] = strconv.Itoa(i)
		}
		require.Equal(t, want, g.ReadCommitted(t, "lines"))
	})
}
