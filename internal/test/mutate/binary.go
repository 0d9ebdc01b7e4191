package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/iggykafka/gateway/internal/test/mutate/active"
)

// binary is the tests of one package, with all mutants.
type binary struct {
	path, dir string
	flags     []string
	// startup is the CPU time of a process that runs no test, which list measures.
	startup time.Duration
}

// cost is the time that tests take.
type cost struct{ CPU, Real time.Duration }

// unknownCost stands for that of a test's first run.
var unknownCost = cost{CPU: 5 * time.Minute, Real: 5 * time.Minute}

// trace is what a test does without a mutant.
type trace struct {
	Cost     cost
	Reaches  []active.ID // the mutants that would have made a difference, sorted
	Subtests []string    // the full names, at all depths
}

// outcome is how a process has ended.
type outcome struct {
	failure error
	output  []byte
	cost    cost
}

// fingerprint covers what the tests depend on: the binary, its flags and its testdata.
func (b *binary) fingerprint() (string, error) {
	code, err := os.ReadFile(b.path)
	if err != nil {
		return "", err
	}
	parts := append([]string{string(code), os.Getenv("RAPID_SEED")}, b.flags...)
	tree := os.DirFS(b.dir)
	err = fs.WalkDir(tree, "testdata", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		data, err := fs.ReadFile(tree, path)
		parts = append(parts, path, string(data))
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return keyOf(parts...), err
}

var (
	listedTest    = regexp.MustCompile(`(?m)^(Test|Fuzz|Example)\w*$`)
	passedSubtest = regexp.MustCompile(`--- PASS: (\w+/\S+)`)
)

func (b *binary) list(ctx context.Context) ([]string, error) {
	ended, err := b.execute(ctx, unknownCost, active.Variable+"=", "-test.list=.")
	if err := errors.Join(err, ended.failure); err != nil {
		return nil, fmt.Errorf("listing the tests of %s: %w\n%s", b.dir, err, ended.output)
	}
	b.startup = ended.cost.CPU
	return listedTest.FindAllString(string(ended.output), -1), nil
}

// trace runs a test without a mutant.
func (b *binary) trace(ctx context.Context, pattern string) (trace, error) {
	file, err := os.CreateTemp("", "trace")
	if err != nil {
		return trace{}, err
	}
	defer os.Remove(file.Name())
	defer file.Close()
	ended, err := b.execute(ctx, unknownCost, active.TraceVariable+"="+file.Name(), "-test.v", "-test.run="+pattern)
	if err != nil {
		return trace{}, err
	}
	if ended.failure != nil {
		return trace{}, fmt.Errorf("%s\n%s fails without a mutant; fix it or use -skip: %w", ended.output, pattern, ended.failure)
	}
	t := trace{Cost: ended.cost}
	for _, match := range passedSubtest.FindAllStringSubmatch(string(ended.output), -1) {
		t.Subtests = append(t.Subtests, match[1])
	}
	reached, err := os.ReadFile(file.Name())
	for number := range strings.FieldsSeq(string(reached)) {
		id, err := strconv.ParseUint(number, 10, 64)
		if err != nil {
			return trace{}, err
		}
		t.Reaches = append(t.Reaches, active.ID(id))
	}
	slices.Sort(t.Reaches)
	return t, err
}

// execute runs tests until one fails. It limits CPU time, which ends a loop early and does not depend on
// the machine's load. The far longer limit on real time ends a deadlock. An error is no verdict on the tests.
func (b *binary) execute(ctx context.Context, usual cost, variable string, flags ...string) (outcome, error) {
	scratch, err := os.MkdirTemp("", "m") // a killed test does not remove its files
	if err != nil {
		return outcome{}, err
	}
	defer os.RemoveAll(scratch)
	path, err := filepath.Abs(b.path)
	if err != nil {
		return outcome{}, err
	}
	limited, cancel := context.WithTimeout(ctx, 15*time.Second+3*usual.Real+20*usual.CPU)
	defer cancel()
	seconds := int(1.5 + 3*usual.CPU.Seconds())
	arguments := []string{"-c", `ulimit -c 0 && ulimit -t "$0" && exec "$@"`, strconv.Itoa(seconds), path, "-test.failfast"}
	command := exec.CommandContext(limited, "sh", slices.Concat(arguments, b.flags, flags)...) // #nosec G204 -- its own binary
	command.Dir = b.dir
	command.Env = append(os.Environ(), variable, "TMPDIR="+scratch, "GOMAXPROCS=1", "GOGC=400", "RAPID_NOFAILFILE=true", "RAPID_SHRINKTIME=1ns")
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	command.WaitDelay = 10 * time.Second
	began := time.Now()
	output, failure := command.CombinedOutput()
	state := command.ProcessState
	if state == nil {
		return outcome{}, failure
	}
	if failure != nil {
		_ = syscall.Kill(-state.Pid(), syscall.SIGKILL) // the processes that the test has left, if any
		if limited.Err() != nil {
			failure = errors.New("a test hangs")
		}
	}
	return outcome{failure, output, cost{CPU: state.UserTime() + state.SystemTime(), Real: time.Since(began)}}, ctx.Err()
}
