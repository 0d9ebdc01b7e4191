package schemastest

import (
	"os"
	"path/filepath"
	"testing"
)

// Verdicts returns the directory with other registries' verdicts on compatibility, which are not
// part of the repository. It is shared/schemas in a directory above the test's. Without one, the
// test is skipped.
func Verdicts(t testing.TB) string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		found := filepath.Join(dir, "shared", "schemas")
		if _, err := os.Stat(found); err == nil {
			return found
		}
	}
	t.Skip("no directory above this one has shared/schemas, with the verdicts of other registries")
	return ""
}
