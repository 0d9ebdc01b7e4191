package main

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestFindsWhatOnlyLinuxHas(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.CopyFS(".", fstest.MapFS{
		"go.mod":     {Data: []byte("module example\ngo 1.26")},
		"a.go":       {Data: []byte(`package a; import "syscall"; func f() { syscall.Fallocate(0, 0, 0, 0) }`)},
		"a_linux.go": {Data: []byte("package a; func mount() {}")},
		"a_test.go":  {Data: []byte("package a; func g() { mount() }")},
	}))
	require.NoError(t, run("linux", "arm64", "./..."))
	err := run("darwin", "arm64", "./...")
	require.ErrorContains(t, err, "undefined: syscall.Fallocate")
	require.ErrorContains(t, err, "undefined: mount")
}
