package compat_test

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// recordMigrationProblem records a migration whose run has stored a problem: the target had
// capacity for only one of two quotas.
func recordMigrationProblem(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	source, target := serveMigration(t, p, dir, "--quotas.max_quotas=1")
	c := connect(t, source.address())
	c.createTopic("orders", 1, nil)
	c.produce("orders", 0, recordtest.Values("0", "1"))
	for _, user := range []string{"alice", "bob"} {
		p.run(t, "quotas", "alter", "-b", source.address(), "--name", "user="+user, "--add", "producer_byte_rate=10MiB")
	}
	require.Equal(t, 1, p.try(t, "migrate", "run", "--offsets", "translated", "--from", source.address(), "--to", target.address()).code)
	source.stop(t)
	target.stop(t)
	zipDir(t, dir, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), repairMigration(t, p, fixture))
}

// storedRefusal matches the target's error, which only the stored problem has once the limit is raised.
var storedRefusal = regexp.MustCompile(`[A-Z]+(_[A-Z]+)+[^"]*`)

// repairMigration continues a copy of a fixture on a target with enough capacity. It returns the
// problem that status reported before, and the target's quotas afterwards.
func repairMigration(t *testing.T, p program, fixture string) string {
	source, target := serveMigration(t, p, openEmbedded(t, fixture))
	sides := []string{"--from", source.address(), "--to", target.address()}
	status := p.try(t, append([]string{"migrate", "status", "--json"}, sides...)...)
	require.Regexp(t, storedRefusal, status.stdout)
	for _, command := range []string{"run", "verify", "finish"} {
		p.run(t, append([]string{"migrate", command}, sides...)...)
	}
	require.NotRegexp(t, storedRefusal, p.run(t, append([]string{"migrate", "status", "--json"}, sides...)...))
	return storedRefusal.FindString(status.stdout) + "\n" + p.run(t, "quotas", "list", "--json", "-b", target.address())
}

func TestMigrationWithAProblemContinues(t *testing.T) {
	t.Parallel()
	eachRecording(t, "migration-problem", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), repairMigration(t, current(), fixture))
	})
}
