package pages_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// backupShims lets the commands of both live backups run on this machine. The long copy of the segments, which is
// a cp from the links or a tar, first runs the script "meanwhile". GNU tar, unlike that of BusyBox, exits
// with 1 if a file changes while it is read.
var backupShims = map[string]string{
	"sudo":    `exec "$@"`,
	"kubectl": `[ "$1" = exec ] || exit 0; while [ "$1" != -- ]; do shift; done; shift; exec "$@"`,
	"cp":      `case "$*" in *"/topics backup") sh -e meanwhile;; esac; PATH=${PATH#*:} exec cp "$@"`,
	"tar":     `PATH=${PATH#*:}; [ "$1" = -cC ] || exec tar "$@"; sh -e meanwhile >&2; tar "$@" || [ $? = 1 ]`,
}

// deleteSegments makes retention, DeleteRecords and compaction each delete a segment that the backup needs.
const deleteSegments = `
kafka-gateway topics alter expired --set retention.ms=1
kafka-gateway topics trim trimmed --partitions 0 --before -1
kafka-gateway topics alter compacted --set cleanup.policy=compact --set min.cleanable.dirty.ratio=0
for link in volume/links/topics/*/*; do
	case $link in *[-_]00000000000000000000.log)
		until [ ! "$link" -ef "volume/data/${link#volume/links/}" ]; do sleep 0.1; done
		echo "$link" >> deleted
	esac
done
`

func checkLiveBackups(t *testing.T, binary string) {
	for page, section := range map[string]string{"back-up": "Back up the embedded store", "kubernetes-data": "Back up"} {
		t.Run(page, func(t *testing.T) {
			s := terminal{t, binary, t.TempDir(), porttest.Address(t), ""}
			volume := filepath.Join(s.dir, "volume")
			text := pagetest.Read(t, repository.Path("docs/tasks/"+page+".md")).Section(t, section)
			text = strings.NewReplacer("/proc/1/root/var/lib/kafka-gateway", volume, "/var/lib/kafka-gateway", volume).Replace(text)
			commands := slices.DeleteFunc(pagetest.Page(text).Blocks(), func(block string) bool { return strings.Contains(block, "No problems found.") })
			steps := strings.Join(commands, "")

			gateway := s.serveStore(filepath.Join(volume, "data"))
			topics := []string{"expired", "trimmed", "compacted"}
			for _, topic := range topics {
				s.run("kafka-gateway topics create " + topic + " --partitions 1 --set segment.bytes=1MiB")
				s.run(`for n in 1 2 3; do printf '%0600000d\n' $n | kafka-gateway produce ` + topic + ` -k key -z none; done`)
			}

			out, err := s.backUp(steps, "exit 2")
			require.Error(t, err, out)
			require.NoDirExists(t, filepath.Join(volume, "links"), "after a failure")

			s.run("rm -r backup*; mkdir -p volume/links/topics/left-by-a-crash")
			out, err = s.backUp(steps, deleteSegments)
			require.NoError(t, err, out)
			require.Contains(t, out, "9 intact records.\nNo problems found.")
			require.NoDirExists(t, filepath.Join(volume, "links"))
			s.run(`test $(wc -l < deleted) = 3`)

			gateway.Terminate()
			s.run("mv backup* restored")
			s.serveStore(filepath.Join(s.dir, "restored"))
			s.run("kafka-gateway cluster health")
			for _, topic := range topics {
				s.run(`test $(kafka-gateway consume ` + topic + ` -o :end | wc -l) = 3`)
			}
		})
	}
}

// serveStore starts the binary on a directory, with frequent retention and compaction.
func (s terminal) serveStore(dir string) *processtest.Process {
	gateway := processtest.Program(s.binary).Start(s.t, "--storage.dir="+dir, "--admin.listen=", "--listen="+s.addr,
		"--storage.retention_interval=1s", "--storage.compaction.interval=100ms")
	gateway.AwaitReady()
	return gateway
}

// backUp follows the steps of a backup, and runs another script before they copy the segments.
func (s terminal) backUp(steps, meanwhile string) (string, error) {
	shims := s.t.TempDir()
	for name, script := range backupShims {
		require.NoError(s.t, os.WriteFile(filepath.Join(shims, name), []byte("#!/bin/sh -e\n"+script+"\n"), 0o700)) // #nosec G306 -- a program
	}
	require.NoError(s.t, os.WriteFile(filepath.Join(s.dir, "meanwhile"), []byte(meanwhile), 0o600))
	shell := exec.CommandContext(s.t.Context(), "bash", "-ec", "PATH="+shims+":$PATH\n"+steps) // #nosec G204 -- the manual's commands
	shell.Dir = s.dir
	shell.Env = s.shell("").Env
	shell.WaitDelay = time.Second
	out, err := shell.CombinedOutput()
	return string(out), err
}
