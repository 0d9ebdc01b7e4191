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
	root := t.TempDir()
	files := fstest.MapFS{}
	for file, source := range map[string]string{
		"core/backend/iggy/iggytest/real.go": "package iggytest\nfunc findOrSkip() {}\nfunc Real() { findOrSkip() }\nfunc StandIn() {}",
		"helper/helper.go": `package helper
			import servers "` + module + `/core/backend/iggy/iggytest"
			type Scene[T any] struct{}
			func (*Scene[T]) Start() { servers.Real() }
			func New() *Scene[int] { return nil }
			func Fake() { servers.StandIn() }`,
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
	} {
		files[file] = &fstest.MapFile{Data: []byte(source)}
	}
	require.NoError(t, os.CopyFS(root, files))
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
