package scripts

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/repository"
)

var defaultSteps = []string{
	"install-clients", "lint-format", "lint-modules", "lint-darwin", "lint-windows", "lint-vet", "test",
	"lint-analyzers", "test-upgrade", "test-clients-short", "test-race-short", "test-system",
}

// newCI returns a Git repository without a remote or a tag. A step runs the script ~/STEP, if there is one.
func newCI(t *testing.T) checkout {
	c := newCheckout(t, ".ci/run", ".gitignore")
	c.fake("go", "")
	c.fake("make", `if [ -e ~/$2 ]; then . ~/$2; fi; note $2 $CHANGES`)
	c.run(0, "git init -q; git config user.name test; git config user.email test@example.com; git add .; git commit -qm first")
	return c
}

func TestStepsAreTargetsAndCoverLint(t *testing.T) {
	makefile := repository.Read(t, "Makefile")
	for _, step := range defaultSteps {
		require.Contains(t, makefile, "\n"+step+":")
	}
	lint := regexp.MustCompile(`\nlint: (.*) ##.*\n\n`).FindStringSubmatch(makefile)
	require.NotNil(t, lint, "CI would not run a recipe of lint itself")
	require.Subset(t, defaultSteps, strings.Fields(lint[1]))
}

func TestPlainRunHasEveryStep(t *testing.T) {
	c := newCI(t)
	// The installation ends only after the first tests have run, and the tests of clients need it.
	c.write("../install-clients", "until grep -qx test-upgrade ~/calls; do sleep 0.2; done")
	c.write("../test-clients-short", "grep -qx install-clients ~/calls || exit 1")
	out := c.run(0, "CI=true CHANGES=HEAD bash .ci/run")
	require.ElementsMatch(t, defaultSteps, c.calls())
	require.Regexp(t, `\ntest-system +passed +\d+ +\d+\ntest-iggy +not run`, out)

	c.run(0, "IGGY_SERVER_0_9=server .ci/run")
	require.ElementsMatch(t, append(defaultSteps, "test-iggy"), c.calls())
}

func TestFailedStepFailsTheRunAndIsRepeated(t *testing.T) {
	for _, step := range []string{"test", "lint-analyzers"} {
		c := newCI(t)
		c.run(0, ".ci/run "+step)
		c.calls()
		c.write("../"+step, "echo the reason >&2; exit 1")
		out := c.run(1, ".ci/run test-system "+step)
		require.Regexp(t, `(?s)the reason.*\n`+step+` +FAILED`, out)
		require.Equal(t, []string{"test-system"}, c.calls())
		c.write("../"+step, "")
		c.run(0, ".ci/run --resume test-system "+step)
		require.Equal(t, []string{step}, c.calls())
	}
}

func TestInterruptedRunResumes(t *testing.T) {
	c := newCI(t)
	const hang = "sleep 3600 & note hangs; wait"
	c.write("../lint-analyzers", hang)
	c.write("../test-race-short", hang)
	// Every process inherits this pipe, so it ends when all have ended.
	alive, inherited, err := os.Pipe()
	require.NoError(t, err)
	defer alive.Close()
	var out strings.Builder
	cmd := c.command("exec .ci/run")
	cmd.Stdout = &out
	cmd.ExtraFiles = []*os.File{inherited}
	require.NoError(t, cmd.Start())
	require.NoError(t, inherited.Close())
	require.Eventually(t, func() bool { return strings.Count(c.read("../calls"), "hangs") == 2 }, timeout, 10*time.Millisecond)

	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	require.EqualError(t, cmd.Wait(), "exit status 130")
	require.NoError(t, alive.SetReadDeadline(time.Now().Add(timeout)))
	_, err = io.ReadAll(alive)
	require.NoError(t, err)
	require.Regexp(t, `\ntest-race-short +interrupted.*\ntest-system +not run`, out.String())

	c.calls()
	require.Regexp(t, `\ntest +passed earlier`, c.run(0, "rm ~/lint-analyzers ~/test-race-short; .ci/run --resume"))
	require.Equal(t, []string{"lint-analyzers", "test-race-short", "test-system"}, slices.Sorted(slices.Values(c.calls())))
}

func TestResumeNeedsTheSameInputs(t *testing.T) {
	c := newCI(t)
	c.run(0, "touch changed; .ci/run --changes HEAD test")
	require.Equal(t, []string{"test HEAD"}, c.calls())
	for _, test := range []struct {
		change string
		runs   int
	}{
		{"true", 1}, // the first run had only some packages
		{"true", 0},
		{"echo 1 >new", 1},
		{"git add new; git commit -qm second", 0},
		{"echo 2 >new", 1},
		{"cp ~/bin/go ~/bin/iggy-server", 1},
		{"true", 0},
		{"echo another build >>~/bin/iggy-server", 1},
		{"export TESTFLAGS=-short", 1},
		{"echo 'echo 3 >new' >~/test", 1},
		{"echo 2 >new; rm ~/test", 1}, // the file was edited during the last run
		{"rm -rf .git", 1},
		{"true", 1},
	} {
		c.run(0, test.change+"; .ci/run --resume test")
		require.Len(t, c.calls(), test.runs, test.change)
	}
}

func TestResumeRepeatsTestsThatLackedAProgram(t *testing.T) {
	c := newCI(t)
	const resume = ".ci/run --resume install-clients test test-system"
	c.write("../install-clients", "exit 1")
	c.run(1, resume)
	require.Equal(t, []string{"test", "test-system"}, c.calls())
	c.write("../install-clients", "cp ~/bin/go ~/bin/helm")
	c.run(0, resume)
	require.Equal(t, []string{"install-clients", "test-system"}, c.calls())
}

func TestBadArgumentsRunNothing(t *testing.T) {
	c := newCI(t)
	for _, args := range []string{"test tset", "''", "'lint-vet test'", "--resum", "--changes", "--changes --resume", "--changes missing..HEAD"} {
		require.Contains(t, c.run(2, ".ci/run "+args), " is not a ")
	}
	require.Contains(t, c.run(2, ".ci/run --changes HEAD"), "changes no file")
	require.Contains(t, c.run(0, ".ci/run --help"), "Steps: "+strings.Join(defaultSteps, " "))
	require.Empty(t, c.calls())
}

func TestGosecScansWhatHasNotPassed(t *testing.T) {
	c := newCheckout(t, "scripts/gosec.sh")
	c.fake("go", `[ $1 = list ] && exec cat ~/packages; for arg; do case $arg in .*) note $arg; esac; done; exit ${FINDINGS:-0}`)
	c.write("../packages", "a/1 .\nb/1 ./core\nc/1 ./core/iggytest/wire\nd/1 ./bench\n")
	c.run(1, "FINDINGS=1 scripts/gosec.sh")
	require.Equal(t, []string{".", "./core"}, c.calls())
	c.run(0, "scripts/gosec.sh; scripts/gosec.sh")
	require.Equal(t, []string{".", "./core"}, c.calls())
	c.write("../packages", "a/1 .\nb/2 ./core\n")
	c.run(0, "scripts/gosec.sh")
	require.Equal(t, []string{"./core"}, c.calls())
}
