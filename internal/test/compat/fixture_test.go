package compat_test

import (
	"archive/zip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// The files of a fixture, which is one directory of a recording.
const (
	// dataFile is the data directory of the gateway or of the Iggy server. An
	// archive keeps empty directories and is safe from .gitignore patterns.
	dataFile = "data.zip"
	// usersFile is a sasl.users_file, as "kafka-gateway scram" wrote it.
	usersFile = "users.txt"
	// exportFile is what "kafka-gateway offsets export" wrote.
	exportFile = "offsets.jsonl"
	// expectedFile is what observe saw when the recorded release opened the data.
	expectedFile = "expected.txt"
)

// century disables a timer or an expiry for longer than the tests will be run.
const century = "876000h"

// fixtureFlags configure a gateway that serves all of a fixture and expires none of it.
func fixtureFlags(fixture string, storage []string) []string {
	return slices.Concat([]string{
		"--producer.id_expiration=" + century, "--groups.offsets_retention=" + century, "--storage.compaction.interval=" + century,
		"--transactions.id_expiration=" + century, "--groups.consumer_session_timeout=1h",
		"--groups.coordinator=durable", "--groups.initial_rebalance_delay=0s",
		"--authorization.authorizer=acls", "--authorization.super_users=User:ANONYMOUS",
		"--listeners.sasl.listen=127.0.0.1:0", "--listeners.sasl.protocol=SASL_PLAINTEXT",
		"--sasl.users_file=" + filepath.Join(fixture, usersFile),
	}, storage)
}

func embeddedFlags(dir string) []string { return []string{"--storage.dir=" + dir} }

// The streams of a gateway with iggyFlags.
const (
	dataStream     = "kafka"
	internalStream = "kafka-gateway"
)

func iggyFlags(server iggytest.Server) []string {
	return []string{
		"--storage.backend=iggy", "--iggy.address=" + server.Address(),
		"--iggy.username=" + iggytest.Username, "--iggy.password=" + iggytest.Password,
		"--iggy.stream=" + dataStream, "--iggy.internal_stream=" + internalStream,
		"--iggy.request_timeout=1m", "--iggy.connect_timeout=1m",
		// Each connection costs the real server a password hash.
		"--iggy.connections.send=1", "--iggy.connections.poll=1", "--iggy.connections.admin=1",
	}
}

// openEmbedded returns a copy of an embedded fixture's data directory.
func openEmbedded(t *testing.T, fixture string) (dir string) {
	dir = t.TempDir()
	unzip(t, filepath.Join(fixture, dataFile), dir)
	return dir
}

func unzip(t *testing.T, archive, dir string) {
	t.Helper()
	r, err := zip.OpenReader(archive)
	require.NoError(t, err)
	defer r.Close()
	require.NoError(t, os.CopyFS(dir, r))
}

func zipDir(t *testing.T, dir, archive string) {
	t.Helper()
	removeSocket(t, dir)
	file, err := os.Create(archive)
	require.NoError(t, err)
	w := zip.NewWriter(file)
	require.NoError(t, w.AddFS(os.DirFS(dir)))
	require.NoError(t, w.Close())
	require.NoError(t, file.Close())
}

// inspect starts a gateway over a copy of a fixture. It returns what clients see,
// and the offset export after the gateway has stopped.
func inspect(t *testing.T, p program, fixture string, storage []string) (observed, export string) {
	s := p.serve(t, fixtureFlags(fixture, storage)...)
	observed = observe(t, s)
	s.stop(t)
	return observed, p.run(t, append([]string{"offsets", "export"}, storage...)...)
}

// requireUnchanged fails unless the current gateway returns what the recorded release did.
func requireUnchanged(t *testing.T, fixture string, storage []string) {
	observed, export := inspect(t, current(), fixture, storage)
	require.Equal(t, readFile(t, fixture, expectedFile), observed)
	require.Equal(t, readFile(t, fixture, exportFile), export)
}

func TestEmbeddedFixtures(t *testing.T) {
	t.Parallel()
	eachRecording(t, "embedded-*", func(t *testing.T, fixture string) {
		requireUnchanged(t, fixture, embeddedFlags(openEmbedded(t, fixture)))
	})
}

func TestOffsetExportsCanBeImported(t *testing.T) {
	t.Parallel()
	eachRecording(t, "embedded-compacted", func(t *testing.T, fixture string) {
		storage := embeddedFlags(t.TempDir())
		s := current().serve(t, storage...)
		c := connect(t, s.address())
		for _, topic := range []string{"records", "trimmed", "configs"} {
			c.createTopic(topic, 2, nil)
		}
		s.stop(t)
		current().run(t, append([]string{"offsets", "import", filepath.Join(fixture, exportFile)}, storage...)...)
		require.Equal(t, readFile(t, fixture, exportFile), current().run(t, append([]string{"offsets", "export"}, storage...)...))
	})
}
