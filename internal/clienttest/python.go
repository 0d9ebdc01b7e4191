package clienttest

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// InstallPython returns an interpreter that has the libraries of a requirements.txt. It is the Python of the nearest
// .python-version: the one beside that file, or else the repository's. That names 3.14, because lz4 has no later build.
func InstallPython(t testing.TB, name, requirements string) string {
	t.Helper()
	versionFile := filepath.Join(filepath.Dir(requirements), ".python-version")
	if _, err := os.Stat(versionFile); err != nil {
		versionFile = filepath.Join(repositoryRoot(t), ".python-version")
	}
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
