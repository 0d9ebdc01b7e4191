// Package scenariotest finds the scenario files of a package that also has property tests or fuzz tests.
package scenariotest

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// Walk is datadriven.Walk without the files for which [IsFailingInput] is true.
func Walk(t *testing.T, dir string, run func(t *testing.T, path string)) {
	t.Helper()
	datadriven.Walk(t, dir, func(t *testing.T, path string) {
		if !IsFailingInput(strings.TrimPrefix(path, filepath.Clean(dir)+string(filepath.Separator))) {
			run(t, path)
		}
	})
}

// IsFailingInput reports whether a path within testdata is where rapid or Go's fuzzer saves the inputs that have failed.
func IsFailingInput(path string) bool {
	folder, _, inFolder := strings.Cut(filepath.ToSlash(path), "/")
	return inFolder && (folder == "rapid" || folder == "fuzz")
}
