package app

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

func TestStorageVerifyAndRepair(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	storage := func(args ...string) outcome {
		return execute(append([]string{"storage", "--storage.dir", dir}, args...)...)
	}
	require.Equal(t, outcome{exitFailed, "", "kafka-gateway: storage.dir " + dir + " contains no store\n"}, storage("verify"))

	l, err := load("", nil, map[string]string{"storage.dir": dir})
	require.NoError(t, err)
	require.NoError(t, program{err: io.Discard, modules: []fx.Option{gateway.Plugins()}}.withStore(t.Context(), l,
		func(ctx context.Context, store backend.Backend) error {
			topic, err := store.CreateTopic(ctx, backend.NewTopic{Name: "orders", Partitions: 1})
			for i := 0; i < 3 && err == nil; i++ {
				err = store.Append(ctx, []backend.Append{{Partition: backend.Partition{Topic: topic.ID}, Batch: recordtest.Values("ab").Batch(t)}})[0].Err
			}
			return err
		}))
	require.Equal(t, outcome{exitOK, "Checked 1 topic, 1 segment and 3 intact records.\nNo problems found.\n", ""}, storage("verify"))

	segments, err := filepath.Glob(filepath.Join(dir, "topics", "*", "*.log"))
	require.NoError(t, err)
	damaged, err := os.ReadFile(segments[0])
	require.NoError(t, err)
	damaged[len(damaged)/2] ^= 1
	require.NoError(t, os.WriteFile(segments[0], damaged, 0o600))

	problem := segments[0] + "\n  problem: topic orders partition 0: bytes 70 to 139 are damaged (offsets 1 to 1)\n"
	checked := "Checked 1 topic, 1 segment and 2 intact records.\n"
	plan := problem + "  repair:  rewrite the segment without these offsets; keep the original in quarantine\n" + checked
	require.Equal(t, outcome{exitOK, plan + "Nothing has been changed. Add --execute to carry out this plan.\n", ""}, storage("repair"))
	require.Equal(t, outcome{exitFailed, problem + checked,
		"kafka-gateway: found 1 problem: restore a backup, or run kafka-gateway storage repair to see what a repair would do\n"}, storage("verify"))

	repaired := storage("repair", "--execute")
	kept, err := filepath.Glob(filepath.Join(dir, "quarantine", "*"))
	require.NoError(t, err)
	require.Equal(t, outcome{exitOK, plan + "Repaired 1 problem.\nThe original files are in " + kept[0] + ".\n", ""}, repaired)
	original, err := os.ReadFile(filepath.Join(kept[0], segments[0][len(dir):]))
	require.NoError(t, err)
	require.Equal(t, damaged, original)
	require.Equal(t, exitOK, storage("verify").code)

	// A loss that a repair has recorded is not called sound.
	rewritten, err := filepath.Glob(filepath.Join(dir, "topics", "*", "*.log"))
	require.NoError(t, err)
	require.NotEmpty(t, rewritten)
	for _, segment := range rewritten {
		require.NoError(t, os.Remove(segment))
	}
	require.Equal(t, exitFailed, storage("verify").code)
	require.Equal(t, exitOK, storage("repair", "--execute").code)
	lost := storage("verify")
	require.Equal(t, exitOK, lost.code)
	require.Contains(t, lost.out, "warning: topic orders partition 0: its first records are lost (offsets 0 to 2)\n")
	require.NotContains(t, lost.out, "No problems found.")

	require.Contains(t, storage("verify", "--storage.backend=memory").err, "works only on the embedded store")
}

func TestStorageInitIsTheFirstStartOfAStoreThatMustExist(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	run := func(args ...string) outcome {
		return site{t: t, dir: t.TempDir()}.run("", append(args, "--storage.dir", dir, "--storage.must_exist")...)
	}
	refused := run("--listen=127.0.0.1:0", "--admin.listen=")
	require.Equal(t, exitFailed, refused.code)
	require.Contains(t, refused.err, "storage.dir "+dir+" contains no store, and storage.must_exist is set: mount its volume")
	require.NoDirExists(t, dir)

	require.Contains(t, run("storage", "init", "--storage.backend=memory").err, "works only on the embedded store")
	require.Equal(t, outcome{exitOK, "Created an empty store in " + dir + ".\n", ""}, run("storage", "init"))
	require.Equal(t, outcome{exitFailed, "", "kafka-gateway: storage.dir " + dir + " already contains a store; nothing has been changed\n"}, run("storage", "init"))
	require.Equal(t, exitOK, run("storage", "verify").code)
}
