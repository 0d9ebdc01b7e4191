// Package tier shortens long tests for `make test`, which passes -short. `make test-system`
// finds the tests that use this package, and runs them in full.
package tier

import "testing"

// Seeds returns how many seeds to run: all, or a fifth with -short, as rapid does.
func Seeds(all uint64) uint64 {
	if testing.Short() {
		return (all + 4) / 5
	}
	return all
}

// Long skips the test with -short.
func Long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("make test-system runs this test")
	}
}
