package iggytest_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func repair(t *testing.T, data string) (string, error) {
	if runtime.GOOS != "linux" {
		t.Skip("the script needs GNU coreutils, as the server needs Linux")
	}
	out, err := exec.Command("../../../../scripts/repair-iggy-0.9.sh", data).CombinedOutput()
	return string(out), err
}

func TestRepairScriptAddsMissingIndexes(t *testing.T) {
	t.Parallel()
	data := t.TempDir()
	out, err := repair(t, data)
	require.Error(t, err)
	require.Contains(t, out, "not a data directory")

	partitions := filepath.Join(data, "streams/0/topics/0/partitions")
	segments := []string{"1/00000000000000000000", "2/00000000000000000000", "2/00000000000000000007"}
	for _, dir := range []string{"0", "1", "2"} {
		require.NoError(t, os.MkdirAll(filepath.Join(partitions, dir), 0o700))
	}
	for _, segment := range segments {
		require.NoError(t, os.WriteFile(filepath.Join(partitions, segment+".log"), nil, 0o600))
	}
	out, err = repair(t, data)
	require.NoError(t, err, out)
	for _, segment := range segments {
		require.FileExists(t, filepath.Join(partitions, segment+".index"))
	}
	out, err = repair(t, data)
	require.NoError(t, err)
	require.Empty(t, out, "nothing is left to repair")
}

func TestRepairedServerStartsAfterAKillDuringACreation(t *testing.T) {
	t.Parallel()
	server := iggytest.Real(t, iggytest.At(iggytest.V09), iggytest.NoFsync())
	native := iggytest.NewNative(server, nil)
	defer native.Close()
	require.NoError(t, native.CreateStream("s"))
	require.NoError(t, native.CreateTopic("s", "t", 1))
	require.Eventually(t, func() bool { return native.Send("s", "t", 0, "kept") == nil }, time.Minute, 10*time.Millisecond)
	server.Kill()
	indexes, err := filepath.Glob(filepath.Join(server.Data(), "streams/*/topics/*/partitions/*/*.index"))
	require.NoError(t, err)
	require.Len(t, indexes, 1)
	require.NoError(t, os.Remove(indexes[0]))
	out, err := repair(t, server.Data())
	require.NoError(t, err, out)
	server.Start()
	native.Close()
	require.Eventually(t, func() bool {
		polled, err := native.Poll("s", "t", 0, 0, 1)
		return err == nil && len(polled.Messages) == 1
	}, time.Minute, 10*time.Millisecond)
}
