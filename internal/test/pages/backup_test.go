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
systemctl() { false; }
kubectl() { while [ "$1" != -- ]; do shift; done; shift; (cd volume; "$@"); }
`

// backupSection returns a section of a page, with a terminal's paths.
func backupSection(t *testing.T, page, title string) pagetest.Page {
	text := pagetest.Read(t, repository.Path("docs/tasks/"+page+".md")).Section(t, title)
	return pagetest.Page(strings.NewReplacer("/var/lib/kafka-gateway", "volume", "/mnt/backups", ".", "/backups", "..").Replace(text))
}

func checkBackups(t *testing.T, binary string) {
	const first, later = "seq 3 | kafka-gateway produce orders", "seq 4 6 | kafka-gateway produce orders"
	const job = "mountpoint() { :; }; . ./nightly-backup\n"
	const backUp = "kafka-gateway storage backup backup.tar --storage.dir volume/data"
	start := func(t *testing.T) (terminal, *processtest.Process) {
		s := shortTerminal(t, binary)
		gateway := s.serveStore("volume/data")
		s.run("kafka-gateway topics create orders --partitions 1; " + first)
		return s, gateway
	}
	for page, sections := range map[string][2]string{
		"back-up": {"Back up the embedded store", "Restore"}, "kubernetes-data": {"Other ways to back up", "Restore or repair"},
	} {
		t.Run(page, func(t *testing.T) {
			if page == "back-up" && runtime.GOOS != "linux" {
				t.Skip("the restore needs GNU mv")
			}
			s, gateway := start(t)
			s.run(onThisMachine + strings.Join(backupSection(t, page, sections[0]).Blocks(), ""))
			s.run(later)
			gateway.Terminate()

			steps := backupSection(t, page, sections[1]).Block(t, "storage restore")
			restore := onThisMachine + "backup=backup.tar\n" + steps
			s.run("mv backup*.tar whole; head -c 3072 whole > backup.tar")
			require.Error(t, s.shell(restore).Run())
			s.run("kafka-gateway storage verify --storage.dir volume/data | grep '6 intact records'")

			s.run("mv whole backup.tar" + restore)
			swap := steps[strings.LastIndex(steps, "\n "):]
			require.Error(t, s.shell(onThisMachine+swap).Run(), "a repeated swap must leave the restored store in place")
			s.serveStore("volume/data")
			s.run(`kafka-gateway cluster health; test "$(kafka-gateway consume orders -o :end)" = "$(seq 3)"`)
		})
	}
	t.Run("nightly", func(t *testing.T) {
		s, gateway := start(t)
		section := backupSection(t, "back-up", "Back up every night")
		section.Save(t, s.dir, "nightly-backup")
		check := section.Blocks()[1]
		require.Error(t, s.shell("sh -e nightly-backup").Run(), "nothing is mounted")
		s.run(job + check + "touch -t 202001010000 succeeded")
		gateway.Kill()
		require.Error(t, s.shell(job).Run())
		require.Error(t, s.shell(check).Run())
		s.run("kafka-gateway storage restore kafka-*.tar --dry-run")
	})
	t.Run("nightly with damage", func(t *testing.T) {
		s, _ := start(t)
		backupSection(t, "back-up", "Back up every night").Save(t, s.dir, "nightly-backup")
		s.run(job + "rm succeeded; printf damage | dd of=$(echo volume/data/topics/*-*/*.log) bs=1 seek=62 conv=notrunc")
		require.Error(t, s.shell(job).Run())
		s.run(`test ! -e succeeded; kafka-gateway storage restore kafka-*.tar --dry-run --strict
			kafka-gateway storage restore damaged.tar --dry-run 2> warning; grep 'damaged records in 1 segment' warning`)
	})
	t.Run("large store", func(t *testing.T) {
		s, gateway := start(t)
		s.run(backUp)
		gateway.Terminate()
		s.run(onThisMachine + backupSection(t, "back-up", "Restore a large store").Blocks()[0])
		s.run("test ! -e volume/data; kafka-gateway storage verify --storage.dir old/data | grep '3 intact records'")
	})
	t.Run("messages", func(t *testing.T) {
		s, _ := start(t)
		s.run(`kafka-gateway storage backup - --storage.dir volume/data > backup.tar 2>&1
			kafka-gateway storage restore backup.tar --dry-run 2> said; test ! -s said
			echo Saved. >> backup.tar
			kafka-gateway storage restore backup.tar --storage.dir clone --fence-clients=false 2> said; grep 'ignored 7 B' said; grep -e --fence-clients said
			kafka-gateway storage restore backup.tar --storage.dir fenced 2> said; grep 'revoked ACLs' said
			kafka-gateway storage restore - --storage.dir none < /dev/null 2>&1 | grep 'input is empty.* add -i'; test ! -e none
			touch empty.tar; kafka-gateway storage restore empty.tar --dry-run 2>&1 | grep 'empty.tar is empty'
			mkdir data; tar -xf backup.tar -C data
			for command in verify 'repair --execute' 'restore data'; do kafka-gateway storage $command 2>&1 | grep 'unpacked with tar'; done`)
	})
	t.Run("one topic", func(t *testing.T) {
		s, _ := start(t)
		s.run(`kafka-gateway topics create kept; kafka-gateway topics trim orders --before 1
			kafka-gateway groups reset billing --topic orders --to-offset 2 --execute
			` + backUp + "; kafka-gateway topics delete orders")
		temporary := s
		temporary.addr = porttest.Address(t)
		steps := backupSection(t, "back-up", "Restore one deleted topic").At(s.addr).Blocks()
		restore, serve, _ := strings.Cut(steps[0], "\n")
		s.run(restore)
		temporary.serveStore("temporary", strings.Fields(serve)[1:]...)
		s.run(strings.ReplaceAll(steps[1], "127.0.0.1:19092", temporary.addr))
		s.run(later + `; test "$(kafka-gateway consume orders -o 2:end)" = "$(seq 3 6)"; kafka-gateway groups describe billing | grep -E 'orders +0 +2 '`)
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
