package plugins

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/tier"
)

// The test follows "Copy a handler" in core/handler/README.md. The program in testdata/copied then serves with the copies.
func TestCopiedHandlersServe(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	module := t.TempDir()
	require.NoError(t, os.CopyFS(module, os.DirFS("testdata/copied")))
	for _, name := range []string{"describegroups", "listgroups"} {
		require.NoError(t, os.CopyFS(filepath.Join(module, name), os.DirFS(filepath.Join(root, "handlers", name))))
		tests, err := filepath.Glob(filepath.Join(module, name, "*_test.go"))
		require.NoError(t, err)
		for _, file := range tests {
			rewrite(t, file, "github.com/iggykafka/gateway/handlers/"+name, "example.com/mine/"+name)
		}
	}
	for _, args := range [][]string{{"mod", "init", "example.com/mine"}, {"work", "init", ".", root}, {"test", "-vet=off", "./..."}} {
		cmd := exec.CommandContext(t.Context(), "go", args...) // #nosec G204 -- the arguments are the test's own
		cmd.Dir = module
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "go %v:\n%s", args, out)
	}
}

// rewrite replaces each old in a file.
func rewrite(t *testing.T, file, old, replacement string) {
	text, err := os.ReadFile(filepath.Clean(file))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, bytes.ReplaceAll(text, []byte(old), []byte(replacement)), 0o600))
}
