package compat_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// backupFile is the archive in a fixture's dataFile.
const backupFile = "backup.tar"

func hasBackups(t *testing.T, p program) bool {
	return strings.Contains(p.run(t, "storage", "--help"), "backup")
}

// shortTempDir is t.TempDir, whose path can be too long for a socket.
func shortTempDir(t *testing.T) string {
	dir, err := os.MkdirTemp("", "")
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(dir)) })
	return dir
}

// recordBackup records an archive, and what clients see in the store of which it was taken.
func recordBackup(t *testing.T, p program, fixture string) {
	if !hasBackups(t, p) {
		t.Skip("this release has no backups")
	}
	recordExpected(t, p, fixture, embeddedFlags(backUpFeatures(t, p, fixture)))
}

// backUpFeatures fills a store, backs it up into a fixture, kills its gateway, and returns its directory.
func backUpFeatures(t *testing.T, p program, fixture string) string {
	dir, saved := shortTempDir(t), t.TempDir()
	populateFeatures(t, p, fixture, embeddedFlags(dir), func(s *server) {
		// The completion of a transaction is saved up to a second later, and a store without it writes the markers again.
		// A new producer saves it at once, so that the backup and the killed store agree.
		for _, id := range []string{"first", "second"} {
			_, _, err := newTransactionalClient(t, s.address(), id, "transactions").ProducerID(t.Context())
			require.NoError(t, err)
		}
		p.run(t, "storage", "backup", filepath.Join(saved, backupFile), "--storage.dir="+dir)
	})
	zipDir(t, saved, filepath.Join(fixture, dataFile))
	return dir
}

func restoreBackup(t *testing.T, p program, fixture string, flags ...string) (dir string) {
	saved := t.TempDir()
	unzip(t, filepath.Join(fixture, dataFile), saved)
	dir = t.TempDir()
	p.run(t, append([]string{"storage", "restore", filepath.Join(saved, backupFile), "--storage.dir=" + dir}, flags...)...)
	return dir
}

func TestBackupFixtures(t *testing.T) {
	t.Parallel()
	eachRecording(t, "backup", func(t *testing.T, fixture string) {
		requireUnchanged(t, fixture, embeddedFlags(restoreBackup(t, current(), fixture, "--fence-clients=false")))
	})
}

// recordRestored records a store that has a restore ID, and on which no gateway has started yet.
func recordRestored(t *testing.T, p program, fixture string) {
	if !hasBackups(t, p) || !strings.Contains(p.run(t, "storage", "restore", "--help"), "--fence-clients") {
		t.Skip("this release fences no clients")
	}
	dir, restored, saved := shortTempDir(t), t.TempDir(), filepath.Join(t.TempDir(), backupFile)
	serveRegistry(t, p, dir).register("orders-value", avroRecord("Order", ""))
	p.run(t, "storage", "backup", saved, "--storage.dir="+dir)
	p.run(t, "storage", "restore", saved, "--fence-clients", "--storage.dir="+restored)
	zipDir(t, restored, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), observeRestored(t, p, fixture))
}

// observeRestored shows how many schema IDs the registry skips, which depends on the restore ID.
func observeRestored(t *testing.T, p program, fixture string) string {
	r := serveRegistry(t, p, openEmbedded(t, fixture))
	saved := r.register("orders-value", avroRecord("Order", ""))
	next := r.register("new-value", avroRecord("New", ""))
	require.Greater(t, next, saved+1)
	return fmt.Sprintf("saved schema id=%d\nnew schema id=%d\n", saved, next)
}

func TestRestoredFixtures(t *testing.T) {
	t.Parallel()
	eachRecording(t, "restored", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), observeRestored(t, current(), fixture))
	})
}
