package clienttest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// InstallPython returns an interpreter that has the libraries of a requirements.txt. It is the Python that the
// repository's .python-version names, because lz4 has no build for a later one.
func InstallPython(t testing.TB, name, requirements string) string {
	t.Helper()
	versionFile := filepath.Join(repositoryRoot(t), ".python-version")
	version, err := os.ReadFile(versionFile)
	require.NoError(t, err)
	python := "python" + strings.TrimSpace(string(version))
	NeedCommand(t, python)
	dir := Install(t, name, []string{requirements, versionFile}, func(dir string) {
		Command(t, dir, python, "-m", "venv", "venv")
		Command(t, dir, filepath.Join("venv", "bin", "pip"), "install", "--quiet", "--only-binary=:all:", "--requirement", "requirements.txt")
	})
	return filepath.Join(dir, "venv", "bin", "python")
}
