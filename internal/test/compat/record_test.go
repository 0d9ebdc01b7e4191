package compat_test

import (
	"flag"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/storage/archive"
)

var (
	recordName   = flag.String("record", "", "record a release in testdata/`NAME`")
	recordBinary = flag.String("gateway", "", "the gateway `binary` to record (default: the working tree)")
)

// recorder lets a program write a fixture into an empty directory.
type recorder func(t *testing.T, p program, fixture string)

// TestRecord writes a recording. It skips the parts that exist, so that it never
// changes what a release wrote.
func TestRecord(t *testing.T) {
	if *recordName == "" {
		t.Skip("runs only with -record NAME")
	}
	p := current()
	if *recordBinary != "" {
		p = program{path: *recordBinary}
	}
	parts := map[string]recorder{
		"backup":             recordBackup,
		"embedded-clean":     recordClean,
		"embedded-compacted": recordCompacted,
		"embedded-killed":    recordKilled,
		"embedded-features":  recordFeatures,
		"embedded-replay":    recordReplay,
		"flooded-limited":    recordLimited,
		"flooded-marked":     recordMarked,
		"flooded-overloaded": recordOverloaded,
		"flooded-prepared":   recordPrepared,
		"flooded-split":      recordSplit,
		"follower":           recordFollower,
		"follower-promoted":  recordPromotedFollower,
		"lost-start":         recordLostStart,
		"migration":          recordMigration,
		"migration-problem":  recordMigrationProblem,
		"mirror":             recordMirror,
		"peers":              recordCalls,
		"registry":           recordRegistry,
		"registry-spellings": recordSpellings,
		"replica-embedded":   recordEmbeddedReplica,
		"restored":           recordRestored,
		"surface":            recordSurface,
	}
	for _, server := range []string{"0.8", "0.9.0", "0.10.0"} {
		parts["iggy-"+server] = recordIggy
		parts["iggy-"+server+"-deferred"] = recordDeferredMarkers
		parts["iggy-"+server+"-scale-out"] = recordIggyScaleOut
		parts["iggy-"+server+"-standby"] = recordIggyStandby
		if server != "0.8" {
			parts["holes-"+server] = recordHoles
			parts["iggy-"+server+"-batch"] = recordIggyBatch
			parts["iggy-"+server+"-rewrite"] = recordIggyRewrite
			parts["replica-"+server] = recordIggyReplica
		}
	}
	for name, record := range parts {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join("testdata", *recordName, name)
			if _, err := os.Stat(dir); err == nil {
				t.Skipf("%s exists", dir)
			}
			staged := filepath.Join(t.TempDir(), name)
			require.NoError(t, os.Mkdir(staged, 0o750))
			record(t, p, staged)
			require.NoError(t, os.CopyFS(dir, os.DirFS(staged)))
		})
	}
}

// recordClean records a store that was never compacted and was closed gracefully.
func recordClean(t *testing.T, p program, fixture string) {
	recordRestarted(t, p, fixture, (*client).populateIndex)
}

// recordCompacted records a store in which compaction has replaced segments.
func recordCompacted(t *testing.T, p program, fixture string) {
	recordRestarted(t, p, fixture, (*client).populateCompacted)
}

// recordRestarted stores more after a restart, so that Pebble has some of the
// metadata in a table and some in its write-ahead log.
func recordRestarted(t *testing.T, p program, fixture string, more func(*client)) {
	dir := t.TempDir()
	startPopulated(t, p, fixture, embeddedFlags(dir)).stop(t)
	s := p.serve(t, append(fixtureFlags(fixture, embeddedFlags(dir)), "--storage.compaction.interval=100ms")...)
	c := connect(t, s.address())
	c.populateLaterEpoch()
	more(c)
	s.stop(t)
	recordDir(t, p, fixture, dir)
}

// recordKilled records a store that the next start has to recover.
func recordKilled(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	startPopulated(t, p, fixture, embeddedFlags(dir)).kill()
	recordDir(t, p, fixture, dir)
}

// recordReplay records a store after a power failure. Only the shared write-ahead log has the records
// of its last run: plain, idempotent and transactional ones, and all those of two partitions.
func recordReplay(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	storage := append(embeddedFlags(dir), "--storage.sync=true")
	s := startPopulated(t, p, fixture, storage)
	if _, err := os.Stat(filepath.Join(dir, "topics", "wal")); err != nil {
		t.Skip("this release has no shared log")
	}
	connect(t, s.address()).createTransactionTopic("transactions")
	s.stop(t)
	synced := readSegments(t, dir)

	started := time.Now()
	s = p.serve(t, fixtureFlags(fixture, storage)...)
	c := connect(t, s.address())
	c.populateLaterEpoch()
	c.produce("records", 2, recordtest.Values("the first of its partition"))
	c.produce("idempotent", 0, idempotentBatch(c.newProducerID(), 0, 0))
	c.populateTransactions(s.address())
	(&observer{client: c}).transactions() // waits for the last marker
	s.kill()
	const firstSync = 5 * time.Second
	if time.Since(started) >= firstSync {
		// A power failure keeps what is synced, so on a slow machine the rollback gets whole segments.
		require.Empty(t, *recordName, "the store may have synced its segments before the kill; try again")
		recordDir(t, p, fixture, dir)
		return
	}

	intact := t.TempDir()
	removeSocket(t, dir)
	require.NoError(t, os.CopyFS(intact, os.DirFS(dir)))
	for segment := range readSegments(t, dir) {
		writeFile(t, segment, synced[segment])
	}
	recordDir(t, p, fixture, dir)
	observed, _ := inspect(t, p, fixture, embeddedFlags(intact))
	require.Equal(t, observed, readFile(t, fixture, expectedFile), "the shared log restores every record")
}

// readSegments returns the content of a store's segments, by path.
func readSegments(t *testing.T, dir string) map[string]string {
	paths, err := filepath.Glob(filepath.Join(dir, "topics", "*", "*.log"))
	require.NoError(t, err)
	require.NotEmpty(t, paths)
	segments := map[string]string{}
	for _, path := range paths {
		segments[path] = readFile(t, path)
	}
	return segments
}

// recordFeatures records what the first release does not have.
func recordFeatures(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	populateFeatures(t, p, fixture, embeddedFlags(dir))
	recordDir(t, p, fixture, dir)
}

// populateFeatures runs a gateway twice and kills it the second time, so that some
// transactions are in a checkpoint and some are only in the log. It calls more last.
func populateFeatures(t *testing.T, p program, fixture string, storage []string, more ...func(*server)) {
	s := startPopulated(t, p, fixture, storage)
	c := connect(t, s.address())
	c.createTransactionTopic("transactions")
	c.populateTransactions(s.address())
	c.populateDynamicConfigs()
	s.stop(t)

	s = p.serve(t, append(fixtureFlags(fixture, storage), "--storage.compaction.interval=100ms", "--iggy.compaction.interval=100ms")...)
	c = connect(t, s.address())
	c.populateCompacted()
	c.populateTransactions(s.address())
	c.populateConsumerGroups()
	c.populateShareGroup()
	c.populateStreamsGroup()
	c.populateOpenTransaction(s.address())
	for _, populate := range more {
		populate(s)
	}
	s.kill()
}

// removeSocket removes the one that a killed gateway leaves, which cannot be copied.
func removeSocket(t *testing.T, dir string) {
	require.NoError(t, os.RemoveAll(archive.SocketPath(dir)))
}

func recordDir(t *testing.T, p program, fixture, dir string) {
	zipDir(t, dir, filepath.Join(fixture, dataFile))
	recordExpected(t, p, fixture, embeddedFlags(openEmbedded(t, fixture)))
}

// startPopulated starts a gateway over empty storage and stores the common content.
func startPopulated(t *testing.T, p program, fixture string, storage []string) *server {
	writeFile(t, filepath.Join(fixture, usersFile), p.withStdin(password+"\n").run(t, "scram", "carol"))
	s := p.serve(t, fixtureFlags(fixture, storage)...)
	connect(t, s.address()).populate()
	return s
}

// recordExpected records what a release returns for a copy of its own fixture.
func recordExpected(t *testing.T, p program, fixture string, storage []string) {
	observed, export := inspect(t, p, fixture, storage)
	writeFile(t, filepath.Join(fixture, expectedFile), observed)
	writeFile(t, filepath.Join(fixture, exportFile), export)
}
