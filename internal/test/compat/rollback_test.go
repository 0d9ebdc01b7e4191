//go:build clients

package compat_test

import (
	"strings"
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
		record  func(t *testing.T, p program, fixture string)
		observe func(t *testing.T, p program, fixture string) string
	}{
		"embedded-clean":    {recordClean, observeEmbedded},
		"embedded-features": {recordFeatures, listingBookmark(observeEmbedded)},
		"embedded-replay":   {recordReplay, observeEmbedded},
		"iggy-record":       {recordOnFake("record"), listingBookmark(observeFake)},
		"iggy-batch":        {recordOnFake("batch"), listingBookmark(observeFake)},
		"follower":          {recordFollower, continueFollowing},
		"lost-start":        {recordLostStart, observeLostStart},
		"migration":         {recordMigration, finishMigration},
		"registry":          {recordRegistry, observeRegistry},
		"spellings":         {recordSpellings, observeSpellings},
		"size-limit":        {recordLimited, observeFlooded},
		"split-segments":    {recordSplit, observeFlooded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fixture := t.TempDir()
			test.record(t, current(), fixture)
			require.Equal(t, readFile(t, fixture, expectedFile), test.observe(t, old, fixture))
		})
	}
}

// listingBookmark requires the one difference of the latest release, and returns the rest of what it finds: it takes the
// commit that says which dead letters are open for that of an ordinary group.
func listingBookmark(observe func(*testing.T, program, string) string) func(*testing.T, program, string) string {
	const bookmark = `group __dlq.jobs:workers state=Empty type="" protocol=""
  committed dlq.auto.jobs.letters/0 offset=0 epoch=-1 metadata=""
`
	return func(t *testing.T, p program, fixture string) string {
		before, after, found := strings.Cut(observe(t, p, fixture), bookmark)
		require.True(t, found, "the release has lost the bookmark")
		return before + after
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

// recordOnFake is recordFeatures on the fake of Iggy 0.9, with a value of iggy.format.
func recordOnFake(format string) func(*testing.T, program, string) {
	return func(t *testing.T, p program, fixture string) {
		server := iggytest.StandIn(t, iggytest.At(iggytest.V09))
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
