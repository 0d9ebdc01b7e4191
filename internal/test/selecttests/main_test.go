package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestSelection(t *testing.T) {
	root := write(t, map[string]string{
		"core/backend/iggy/iggytest/real.go": "package iggytest\nfunc findOrSkip() {}\nfunc Real() { findOrSkip() }\nfunc StandIn() {}",
		"helper/helper.go": `package helper
			import servers "` + module + `/core/backend/iggy/iggytest"
			type Scene[T any] struct{}
			func (*Scene[T]) Start() { servers.Real() }
			func New() *Scene[int] { return nil }
			func Fake() { each := servers.StandIn; each() }`,
		"helper/helper_test.go": "package helper\nfunc each() { New() }",
		"a/a_test.go": `package a_test
			import "` + module + `/helper"
			var cases = []func(){func() { helper.New().Start() }}
			func TestMain() { helper.New() }
			func TestThroughTable() { _ = cases }
			func TestFake() { helper.Fake(); other.New() }
			func TestWithJava() { java() }`,
		"a/clients_test.go":  "//go:build clients\n\npackage a_test\nfunc java() {}\nfunc TestTagged() {}",
		"a/plain_test.go":    "//go:build !clients\n\npackage a_test\nfunc java() {}",
		"a/stress_test.go":   "//go:build stress && clients\n\npackage a_test\nfunc TestStress() { _ = cases }",
		"b/b_test.go":        "package b\nfunc TestOtherPackage() { java(); _ = cases }",
		"example/go.mod":     "module example",
		"example/ex_test.go": "//go:build clients\n\npackage example\nfunc TestOtherModule() {}",
	})
	for target, want := range map[string]string{
		"iggy":    "-run '^(TestThroughTable)$' ./a\n",
		"clients": "-run '^(TestTagged|TestWithJava)$' ./a\n",
	} {
		var got strings.Builder
		require.NoError(t, run(&got, root, target))
		require.Equal(t, want, got.String())
	}
	require.ErrorContains(t, run(new(strings.Builder), root, "client"), `no test belongs to "client"`)
}

func TestTiers(t *testing.T) {
	root := write(t, map[string]string{
		"plugins.go":      "package gateway",
		"plugins_test.go": `package gateway; import "testing"; func TestSkipped() { testing.Short() }`,

		"internal/test/smoke/s_test.go": `package smoke; import "` + module + `"`,

		"app/app.go":        "package app",
		"support/start.go":  `package support; import "` + module + `"`,
		"whole/w.go":        "package whole; func f() { go f() }",
		"whole/w_test.go":   `package whole; import ("pgregory.net/rapid"; "` + module + `/support"); func TestWhole() { rapid.Check() }`,
		"above/a.go":        `package above; import "` + module + `/whole"`,
		"locked/l.go":       `package locked; import "sync"`,
		"locked/l_test.go":  `package locked; import "pgregory.net/rapid"; func model() { rapid.Check() }; func TestModel() { model() }`,
		"started/s.go":      "package started; func f() { go f() }",
		"started/s_test.go": "package started; func TestOtherCheck() { other.Check() }",
		"grouped/g.go":      "package grouped; func f() { wg.Go(f) }",
		"grouped/g_test.go": "package grouped",
		"pure/p_test.go":    `package pure; import "sync"; func TestPure() { go f() }`,
		"tagged/t_test.go":  "//go:build clients\n\npackage tagged",
	})
	for target, want := range map[string]string{
		"unit":   "./above ./grouped ./locked ./pure ./started\n",
		"race":   "./grouped ./started\n",
		"system": "./app ./support ./whole\n",
		"long":   "-run '^(TestModel|TestSkipped)$' ./. ./locked\n",
	} {
		var got strings.Builder
		require.NoError(t, run(&got, root, target))
		require.Equal(t, want, got.String(), target)
	}
	var got strings.Builder
	require.NoError(t, run(&got, root, "race", "locked/l.go", "pure/README.md", "pure/p_test.go", "whole/w.go"))
	require.Equal(t, "./grouped ./locked ./started\n", got.String())
}

// write returns a new directory with the given files.
func write(t *testing.T, sources map[string]string) string {
	root, files := t.TempDir(), fstest.MapFS{}
	for file, source := range sources {
		files[file] = &fstest.MapFile{Data: []byte(source)}
	}
	require.NoError(t, os.CopyFS(root, files))
	return root
}
