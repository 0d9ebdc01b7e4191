//go:build clients

package compat_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/clienttest"
	"github.com/iggykafka/gateway/internal/test/releasetest"
)

// The examples of every release pass their own tests, unchanged, with the working tree as their gateway.
func TestExamplesOfReleases(t *testing.T) {
	t.Parallel()
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	// Each example links a whole gateway, so code that several releases share runs only once.
	tested := map[string]bool{}
	for _, commit := range slices.Backward(releasetest.All) {
		t.Run(commit, func(t *testing.T) {
			source := releasetest.Source(t, commit, "examples")
			modules, err := filepath.Glob(filepath.Join(source, "examples", "*", "go.mod"))
			require.NoError(t, err)
			require.NotEmpty(t, modules)
			clienttest.Command(t, source, "go", "work", "init", root)
			clienttest.Command(t, source, "go", "work", "edit", "-replace", module+"@v0.0.0="+root)
			for _, file := range modules {
				dir := filepath.Dir(file)
				if code := goCode(t, dir); !tested[code] {
					t.Run(filepath.Base(dir), func(t *testing.T) {
						tested[code] = true
						clienttest.Command(t, source, "go", "work", "use", dir)
						clienttest.Command(t, dir, "go", "test", "-vet=off", "./...")
					})
				}
			}
		})
	}
}

// goCode returns the content of a directory's Go files.
func goCode(t *testing.T, dir string) (code string) {
	files, err := filepath.Glob(filepath.Join(dir, "*.go"))
	require.NoError(t, err)
	for _, file := range files {
		code += readFile(t, file)
	}
	return code
}
