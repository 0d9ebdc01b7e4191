package compat_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// migrationSides are the directories of a migration fixture's archive, each with an embedded store.
var migrationSides = [2]string{"source", "target"}

func serveMigration(t *testing.T, p program, dir string, targetFlags ...string) (source, target *server) {
	storage := func(side int) []string { return embeddedFlags(filepath.Join(dir, migrationSides[side])) }
	return serveSide(t, p, storage(0)...), serveSide(t, p, append(storage(1), targetFlags...)...)
}

// serveSide starts the source or the target of a migration, and lets nothing expire there.
func serveSide(t *testing.T, p program, flags ...string) *server {
	return p.serve(t, append(flags, "--groups.coordinator=durable",
		"--groups.offsets_retention="+century, "--transactions.id_expiration="+century, "--producer.id_expiration="+century)...)
}

// recordMigration records an unfinished migration. The source's log starts at offset 2, so the sides' offsets differ.
func recordMigration(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	source, target := serveMigration(t, p, dir)
	c := connect(t, source.address())
	c.createTopic("orders", 1, nil)
	c.produce("orders", 0, recordtest.Values("0", "1"), recordtest.Values("2", "3", "4"))
	deleted, err := c.admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "orders", At: 2}}.Offsets())
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	c.commit("billing", kadm.Offset{Topic: "orders", At: 3, LeaderEpoch: -1})
	p.run(t, "migrate", "run", "--offsets", "translated", "--from", source.address(), "--to", target.address())
	source.stop(t)
	target.stop(t)
	zipDir(t, dir, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), finishMigration(t, p, fixture))
}

// finishMigration adds to the source of a copy of a fixture, finishes the migration and describes the target.
func finishMigration(t *testing.T, p program, fixture string) string {
	source, target := serveMigration(t, p, openEmbedded(t, fixture))
	from, to := connect(t, source.address()), connect(t, target.address())
	from.produce("orders", 0, recordtest.Values("5"))
	from.commit("billing", kadm.Offset{Topic: "orders", At: 4, LeaderEpoch: -1})
	for _, command := range []string{"run", "verify", "finish"} {
		p.run(t, "migrate", command, "--from", source.address(), "--to", target.address())
	}
	offsets, err := to.admin.FetchOffsets(t.Context(), "billing")
	require.NoError(t, err)
	var described string
	for _, r := range to.fetch("orders", 0, 0) {
		described += fmt.Sprintf("record %s unread=%t\n", r.Value, r.Offset >= offsets["orders"][0].At)
	}
	return described
}

func TestMigrationContinues(t *testing.T) {
	t.Parallel()
	eachRecording(t, "migration", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), finishMigration(t, current(), fixture))
	})
}
