// Package repository lists and reads the repository's files for the packages in internal/test. Its tests check the
// layout, the manual and the release packages. They do not link the gateway, so they take only seconds.
package repository

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// root is the module's root, from the directory of the package under test. A TestMain must not change
// to it instead: go test would miss the change, and reuse its cached result after a file is edited.
var root = findRoot()

func findRoot() string {
	const deepest = 10
	dir := "."
	for range deepest {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
		dir = filepath.Join(dir, "..")
	}
	return dir
}

// Path returns the path of a file that is named from the module's root. It leaves an absolute path as it is.
func Path(file string) string {
	if filepath.IsAbs(file) {
		return file
	}
	return filepath.Join(root, file)
}

// Read returns the text of a file that is named as for [Path].
func Read(t testing.TB, file string) string {
	t.Helper()
	text, err := os.ReadFile(Path(file))
	require.NoError(t, err)
	return string(text)
}

// Files returns the files with one of the given endings. It skips what the tests
// download and what programs write.
func Files(t testing.TB, endings ...string) []string {
	t.Helper()
	var found []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			switch {
			case name != "." && strings.HasPrefix(entry.Name(), "."), entry.Name() == "node_modules", name == "bin", name == "data":
				return fs.SkipDir
			}
			return nil
		}
		if slices.Contains(endings, path.Ext(name)) {
			found = append(found, name)
		}
		return nil
	})
	require.NoError(t, err)
	require.NotEmpty(t, found)
	return found
}

// ManualPages returns the README and every page in docs and below it.
func ManualPages(t testing.TB) []string {
	t.Helper()
	return slices.DeleteFunc(Files(t, ".md"), func(page string) bool { return page != "README.md" && !strings.HasPrefix(page, "docs/") })
}

// OperatorPages returns the pages that tell what to type and what to configure.
func OperatorPages(t testing.TB) []string {
	t.Helper()
	return append(ManualPages(t), "CONTRIBUTING.md", "CHANGELOG.md", "PRERELEASES.md", "internal/clienttest/README.md", "internal/clienttest/cli/README.md",
		"internal/clienttest/simulation/README.md", "bench/README.md", "admin/console/README.md", "internal/storage/format/README.md",
		"ARCHITECTURE.md", "coordinator/README.md", "core/handler/README.md", "internal/test/README.md",
		"internal/test/repository/README.md", "scripts/README.md", "internal/replication/README.md")
}
