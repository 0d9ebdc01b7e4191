package pages_test

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// onThisMachine lets the manual's commands run in a terminal's directory, whose subdirectory volume
// stands for /var/lib/kafka-gateway.
const onThisMachine = `
sudo() { [ "$1" = chown ] || "$@"; }
sync() { :; }
kubectl() { while [ "$1" != -- ]; do shift; done; shift; (cd volume; "$@"); }
`

// backupSection returns a section of a page, with a terminal's paths.
func backupSection(t *testing.T, page, title string) pagetest.Page {
	text := pagetest.Read(t, repository.Path("docs/tasks/"+page+".md")).Section(t, title)
	return pagetest.Page(strings.NewReplacer("/var/lib/kafka-gateway", "volume", "/mnt/backups", ".").Replace(text))
}

func checkBackups(t *testing.T, binary string) {
	const first, later = "seq 3 | kafka-gateway produce orders", "seq 4 6 | kafka-gateway produce orders"
	start := func(t *testing.T) (terminal, *processtest.Process) {
		s := shortTerminal(t, binary)
		gateway := s.serveStore("volume/data")
		s.run("kafka-gateway topics create orders --partitions 1; " + first)
		return s, gateway
	}
	for page, sections := range map[string][2]string{
		"back-up": {"Back up the embedded store", "Restore"}, "kubernetes-data": {"Back up", "Restore or repair"},
	} {
		t.Run(page, func(t *testing.T) {
			if page == "back-up" && runtime.GOOS != "linux" {
				t.Skip("the restore needs GNU mv")
			}
			s, gateway := start(t)
			s.run(onThisMachine + strings.Join(backupSection(t, page, sections[0]).Blocks(), ""))
			s.run(later)
			gateway.Terminate()

			restore := onThisMachine + "backup=backup.tar\n" + backupSection(t, page, sections[1]).Blocks()[1]
			s.run("mv backup*.tar whole; head -c 3072 whole > backup.tar")
			require.Error(t, s.shell(restore).Run())
			s.run("kafka-gateway storage verify --storage.dir volume/data | grep '6 intact records'")

			s.run("mv whole backup.tar" + restore)
			s.serveStore("volume/data")
			s.run(`kafka-gateway cluster health; test "$(kafka-gateway consume orders -o :end)" = "$(seq 3)"`)
		})
	}
	t.Run("nightly", func(t *testing.T) {
		s, gateway := start(t)
		section := backupSection(t, "back-up", "Back up every night")
		section.Save(t, s.dir, "nightly-backup")
		check := section.Blocks()[1]
		const job = "mountpoint() { :; }; . ./nightly-backup\n"
		require.Error(t, s.shell("sh -e nightly-backup").Run(), "nothing is mounted")
		s.run(job + check + "touch -t 202001010000 succeeded")
		gateway.Kill()
		require.Error(t, s.shell(job).Run())
		require.Error(t, s.shell(check).Run())
		s.run("kafka-gateway storage restore kafka-*.tar --dry-run")
	})
	t.Run("replica", func(t *testing.T) {
		primary, _ := start(t)
		s, source := shortTerminal(t, binary), "--replica.source="+primary.addr
		awaitCopy := func(last string) {
			s.run(`for try in $(seq 600); do [ "$(kafka-gateway consume orders -o :end)" != "$(seq ` + last + `)" ] || exit 0; sleep 0.2; done; exit 1`)
		}
		replica := s.serveStore("data", source)
		awaitCopy("3")
		s.run("kafka-gateway storage backup - | kafka-gateway storage restore - --storage.dir restored")
		replica.Kill()
		primary.run(later)
		s.serveStore("restored", source)
		awaitCopy("6")
		s.run("kafka-gateway topics describe orders | grep mirror.source")
	})
}

// shortTerminal returns a terminal whose directory's path leaves room for a socket.
func shortTerminal(t *testing.T, binary string) terminal {
	dir, err := os.MkdirTemp("", "")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return terminal{t, binary, dir, porttest.Address(t), ""}
}

// serveStore starts the binary on a subdirectory.
func (s terminal) serveStore(dir string, flags ...string) *processtest.Process {
	flags = append(flags, "--storage.dir="+filepath.Join(s.dir, dir), "--admin.listen=", "--listen="+s.addr)
	gateway := processtest.Program(s.binary).Start(s.t, flags...)
	gateway.AwaitReady()
	return gateway
}
