package handlertest

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestFailingInputsAreNoScenarios(t *testing.T) {
	dir, failure := t.TempDir(), &fstest.MapFile{Data: []byte("v0.4.8#1\n0x2\n")}
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"rapid/TestConform/1.fail": failure, "fuzz/FuzzHandler/1": failure, "empty": {}}))
	opened := 0
	Scenarios(t, dir, func(*testing.T) Env {
		opened++
		return Env{}
	})
	require.Equal(t, 1, opened)
	require.Equal(t, 1, countFiles(t, dir))
}
