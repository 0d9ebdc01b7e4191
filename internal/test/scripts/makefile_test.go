package scripts

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/repository"
)

// make exports the variables of its command line, and Iggy does not start with an unknown IGGY_ variable.
func TestIggyWorkflowSetsNoVariableOfTheServer(t *testing.T) {
	workflow := repository.Read(t, ".github/workflows/iggy.yml")
	command := regexp.MustCompile(`make test-iggy-images.*`).FindString(workflow)
	c := newCheckout(t, "Makefile", "CHANGELOG.md")
	c.fake("go", "")
	c.write("scripts/test-iggy-images.sh", "#!/bin/sh\n(echo $*; env | grep ^IGGY_) >~/calls")
	c.run(0, strings.ReplaceAll(command, "${{ matrix.iggy }}", "0.10.1"))
	calls := c.calls()
	require.Equal(t, "0.10.1", calls[0])
	for _, variable := range calls[1:] {
		require.Regexp(t, "^IGGY_(SERVER|TEST_)", variable, "iggytest would pass it on")
	}
}

func TestMakefileFindsTheLatestRelease(t *testing.T) {
	c := newCheckout(t, "Makefile")
	c.fake("go", "")
	c.write("check.mk", "check:\n\t@echo $(RELEASE)\n")
	const check = "make --no-print-directory -f Makefile -f check.mk check"

	c.write("CHANGELOG.md", "## 1.0.0 (unreleased)\n## 1.0.0-rc.2\n\nCommit bbb.\n")
	require.Equal(t, "bbb\n", c.run(0, check))
	c.write("CHANGELOG.md", "## 1.0.0\n\nCommit ccc.\n## 1.0.0-rc.2\n\nCommit bbb.\n")
	require.Equal(t, "ccc\n", c.run(0, check))
}

func TestCIPrintsTheResultsOfGoTest(t *testing.T) {
	c := newCheckout(t, "Makefile", "CHANGELOG.md", ".ci/run")
	c.fake("go", `case $1 in run) echo ./selected ;; test) printf 'ok  \texample\n'; exit ${FAILURES:-0} ;; esac`)
	out := c.run(0, ".ci/run test")
	require.Regexp(t, `(?s)\nok  \texample\n.*\nAll tests passed`, out)
	require.NotContains(t, out, "./selected", "the command is too long to print")
	require.NotContains(t, c.run(1, "FAILURES=1 .ci/run test"), "All tests passed")
}

func TestMakeInstallsGotestsumOnceAndFailsWithIt(t *testing.T) {
	c := newCheckout(t, "Makefile", "CHANGELOG.md")
	c.fake("gotestsum", `while [ "$1" != -- ]; do shift; done; shift; exec "$@"`)
	c.fake("go", `case $1 in
		install) note install; mkdir -p "$GOBIN"; cp "$(command -v gotestsum)" "$GOBIN" ;;
		run) echo ./selected ;;
		test) case $* in *-json*) note test; exit ${FAILURES:-0} ;; esac ;;
		esac`)
	require.Contains(t, c.run(0, "make test"), "All tests passed")
	require.Equal(t, []string{"install", "test", "test"}, c.calls())
	require.NotContains(t, c.run(2, "FAILURES=1 make test"), "All tests passed")
	require.Equal(t, []string{"test"}, c.calls())
}

func TestCacheRepeatsNoPassThatDependsOnAProgram(t *testing.T) {
	c := newCheckout(t, "Makefile", "CHANGELOG.md")
	c.write("check.mk", "check:\n\t$(TEST) ./...\n")
	c.write("go.mod", "module example\n")
	c.write("plain/a_test.go", `package plain; import "testing"; func Test(*testing.T) {}`)
	c.write("script/a_test.go", `package script; import ("os/exec"; "testing")
		func Test(t *testing.T) { if exec.Command("sh", "client.sh").Run() != nil { t.Fail() } }`)
	check := func() (string, error) {
		// This needs the real Go and its cache, but not the options of an outer make.
		cmd := exec.CommandContext(t.Context(), "make", "-C", c.dir, "-f", "Makefile", "-f", "check.mk", "check")
		cmd.Env = append(os.Environ(), "MAKEFLAGS=", "CHANGES=", "TESTFLAGS=", "GOFLAGS=", "GOWORK=off")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}

	c.write("script/client.sh", "exit 0")
	out, err := check()
	require.NoError(t, err, out)

	c.write("script/client.sh", "exit 1")
	out, err = check()
	require.Error(t, err, out)
	require.Contains(t, out, "FAIL\texample/script")
	require.Contains(t, out, "example/plain\t(cached)")
}
