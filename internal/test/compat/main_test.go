package compat_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// roleVariable makes the test binary run as the gateway.
const roleVariable = "KAFKA_GATEWAY_TEST_ROLE"

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) == "gateway" {
		app.Main(gateway.Plugins())
	}
	iggytest.SetDefaultVersion(iggytest.V08) // the only server of the first release
	iggytest.Main(m)
}

// eachRecording runs a parallel subtest for every path that matches the pattern
// in any release's directory.
func eachRecording(t *testing.T, pattern string, test func(t *testing.T, path string)) {
	t.Helper()
	for _, path := range recordings(t, pattern) {
		t.Run(strings.TrimPrefix(filepath.ToSlash(path), "testdata/"), func(t *testing.T) {
			t.Parallel()
			test(t, path)
		})
	}
}

func recordings(t *testing.T, pattern string) []string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join("testdata", "*", pattern))
	require.NoError(t, err)
	require.NotEmpty(t, paths, "no recording matches %s", pattern)
	return paths
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(content)
}

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o750))
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}
