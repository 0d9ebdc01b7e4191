//go:build clients

package compat_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/releasetest"
)

// The working tree records a fixture, and the latest release must find the same in it.
// A feature that ends the rollback needs a step under "Going back" in the changelog, and a test of the refusal.
func TestRollbackToLatestRelease(t *testing.T) {
	t.Parallel()
	old := program{path: releasetest.Build(t, releasetest.Latest)}
	t.Run("backup", func(t *testing.T) { rollBackAfterBackup(t, old) })
	for name, test := range map[string]struct {
		record  recorder
		observe func(t *testing.T, p program, fixture string) string
	}{
		"embedded-clean":     {recordClean, observeEmbedded},
		"embedded-features":  {recordFeatures, observeEmbedded},
		"embedded-replay":    {recordReplay, observeEmbedded},
		"iggy-0.10.0-record": {recordOnFake("record"), observeFake},
		"iggy-0.10.0-batch":  {recordOnFake("batch"), observeFake},
		"follower":           {recordFollower, continueFollowing},
		"lost-start":         {recordLostStart, observeLostStart},
		"migration":          {recordMigration, finishMigration},
		"registry":           {recordRegistry, observeRegistry},
		"spellings":          {recordSpellings, observeSpellings},
		"size-limit":         {recordLimited, observeFlooded},
		"split-segments":     {recordSplit, observeFlooded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture := filepath.Join(t.TempDir(), name)
			require.NoError(t, os.Mkdir(fixture, 0o750))
			test.record(t, current(), fixture)
			require.Equal(t, readFile(t, fixture, expectedFile), test.observe(t, old, fixture))
		})
	}
}

// rollBackAfterBackup gives a release a store that still has a killed gateway's socket, and its restored backup.
func rollBackAfterBackup(t *testing.T, old program) {
	t.Parallel()
	fixture := t.TempDir()
	original := backUpFeatures(t, current(), fixture)
	fenced := restoreBackup(t, current(), fixture)
	for _, dir := range []string{original, fenced, restoreBackup(t, current(), fixture, "--fence-clients=false")} {
		require.Contains(t, old.run(t, "storage", "verify", "--storage.dir="+dir), "No problems found.")
	}
	old.serve(t, embeddedFlags(fenced)...).kill()
	restored, _ := inspect(t, old, fixture, embeddedFlags(restoreBackup(t, current(), fixture, "--fence-clients=false")))
	observed, _ := inspect(t, old, fixture, embeddedFlags(original))
	require.Equal(t, observed, restored)
}

// recordOnFake is recordFeatures on a fake Iggy server, with a value of iggy.format.
func recordOnFake(format string) recorder {
	return func(t *testing.T, p program, fixture string) {
		server := iggytest.StandIn(t, recordedOn(fixture))
		populateFeatures(t, p, fixture, append(iggyFlags(server), "--iggy.format="+format))
		writeDump(t, fixture, server)
		recordExpected(t, p, fixture, iggyFlags(openFake(t, fixture)))
	}
}

func observeEmbedded(t *testing.T, p program, fixture string) string {
	observed, _ := inspect(t, p, fixture, embeddedFlags(openEmbedded(t, fixture)))
	return observed
}

func observeFake(t *testing.T, p program, fixture string) string {
	observed, _ := inspect(t, p, fixture, iggyFlags(openFake(t, fixture)))
	return observed
}
