package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestRealGoTest(t *testing.T) {
	dir := t.TempDir()
	for file, text := range map[string]string{
		"go.mod":           "module " + module + "\n",
		"broken/a_test.go": `package a; var _ = missing`,
		"empty/a.go":       `package a`,
		"fails/a_test.go":  `package a; import "testing"; func TestSum(t *testing.T) { t.Error("the wrong sum") }`,
		"good/a_test.go":   `package a; import "testing"; func TestGood(t *testing.T) { t.Log("noise") }`,
		"panics/a_test.go": `package a; import "testing"; func TestIndex(*testing.T) { panic("out of range") }`,
	} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, filepath.Dir(file)), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
	}
	t.Chdir(dir)
	t.Setenv("GOWORK", "off")
	goTest := func(args string) (string, bool) {
		var out strings.Builder
		passed := run(t.Context(), display{out: &out}, "Title", strings.Fields("go test -vet=off "+args))
		return out.String(), passed
	}

	out, passed := goTest("./broken ./empty ./fails ./good ./panics")
	require.False(t, passed, out)
	require.Regexp(t, `(?s)^Title\n.*\./fails has failed.*undefined: missing.*the wrong sum.*panic: out of range`, out)
	require.Regexp(t, `\nFAILED: 3 of 5 packages\n  ./broken  does not compile\n  ./fails  TestSum\n  ./panics  TestIndex, panic\n$`, out)
	require.NotContains(t, out, "noise")

	out, passed = goTest("./empty ./good")
	require.True(t, passed, out)
	require.Regexp(t, `^Title\n(.* done.*\n)*  2 packages passed in \w+\n$`, out)

	out, passed = goTest("-count=many ./good")
	require.False(t, passed, out)
	require.Regexp(t, `(?s)invalid value "many".*\nFAILED: go test stopped after 0 packages: exit status 2\n$`, out)
}

func TestStatus(t *testing.T) {
	r := newResults(strings.Fields("go test -short ./a ./b ."))
	r.add("ok  \t" + module + "/a\t(cached)\n")
	require.Equal(t, "  1m5s: 1 of 3 packages done, now ./b", r.status(65*time.Second))

	r = newResults(strings.Fields("go test ./a ./b/..."))
	r.add("?   \t" + module + "/a\t[no test files]\n")
	require.Equal(t, "  1s: 1 package done", r.status(time.Second))
}

func TestTerminalKeepsTheStatusOnOneLine(t *testing.T) {
	var out strings.Builder
	d := display{out: &out, terminal: true}
	d.status(strings.Repeat("x", 200))
	d.print("passed\n")
	require.Equal(t, eraseLine+strings.Repeat("x", 79)+eraseLine+"passed\n", out.String())
}
