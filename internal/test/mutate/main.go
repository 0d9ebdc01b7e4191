// Command mutate makes every small change of some kinds to the files of a package, one at a time,
// and reports those that its tests do not notice.
//
//	cd core/backend/embedded && go run ../../../internal/test/mutate sync.go append.go:roll,write
//
// All mutants are compiled into one test binary, through an overlay. A first run finds out which
// tests each mutant can affect. Those then run cheapest first, until one fails.
//
// testdata/harmless-mutants.txt lists the mutants that need no test: a line that begins with # gives
// the reason for the names that follow it.
package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/token"
	"io/fs"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
)

var (
	only      = flag.String("only", "", "run only the mutants whose names match this regular expression")
	resume    = flag.String("resume", "", "a file with the output of earlier runs, whose found mutants are not run again")
	tests     = flag.String("run", "^Test", "use only the tests whose names match this regular expression")
	split     = flag.String("split", "^$", "treat each subtest of the tests that match this regular expression as a test")
	testFlags = flag.String("flags", "", "flags for the test binary")
	budget    = flag.Duration("budget", time.Minute, "the CPU time of the tests that a mutant may survive")
	workers   = flag.Int("workers", runtime.GOMAXPROCS(0), "how many mutants run at once")
)

const harmlessFile = "testdata/harmless-mutants.txt"

func main() {
	flag.Parse()
	if err := run(flag.Args()); err != nil {
		log.Fatal(err)
	}
}

func run(files []string) error {
	selected, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	s := &suite{dir: dir, binary: filepath.Join(dir, "mutants.test")}
	mutants, err := s.build(files)
	if err != nil {
		return err
	}
	harmless, err := readHarmless(mutants)
	if err == nil {
		err = s.trace()
	}
	if err != nil {
		return err
	}
	var earlier []byte
	if *resume != "" {
		if earlier, err = os.ReadFile(*resume); err != nil { // #nosec G304 -- the developer names it
			return err
		}
	}
	var found, survived atomic.Int32
	var running errgroup.Group
	running.SetLimit(*workers)
	for id, m := range mutants {
		if harmless[m.name] || !selected.MatchString(m.name) {
			continue
		}
		if bytes.Contains(earlier, []byte("found\t"+m.name+"\t")) {
			found.Add(1)
			continue
		}
		running.Go(func() error {
			if by := s.try(id); by != "" {
				found.Add(1)
				fmt.Printf("found\t%s\t%s\n", m.name, by)
			} else {
				survived.Add(1)
				fmt.Printf("SURVIVED\t%s\tline %d, %d tests reach it\n", m.name, m.at.Line, len(s.reaching(id)))
			}
			return nil
		})
	}
	_ = running.Wait() // none returns an error
	fmt.Printf("%d mutants: %d found, %d harmless, %d survived\n", len(mutants), found.Load(), len(harmless), survived.Load())
	if survived.Load() > 0 {
		return errors.New("give each survivor a test, or a reason in " + harmlessFile)
	}
	return nil
}

// readHarmless returns the names in harmlessFile, and an error for one that names no mutant of its file.
func readHarmless(mutants []mutant) (map[string]bool, error) {
	text, err := os.ReadFile(harmlessFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	names := map[string]bool{}
	for name := range strings.SplitSeq(string(text), "\n") {
		file, _, _ := strings.Cut(name, " ")
		if slices.ContainsFunc(mutants, func(m mutant) bool { return m.name == name }) {
			names[name] = true
		} else if slices.ContainsFunc(mutants, func(m mutant) bool { return m.at.Filename == file }) {
			err = errors.Join(err, fmt.Errorf("%s: there is no mutant %q", harmlessFile, name))
		}
	}
	return names, err
}

// suite is the test binary with all mutants.
type suite struct {
	dir, binary string
	tests       []test // cheapest first
}

type test struct {
	name    string        // a value of -test.run
	cost    time.Duration // CPU time
	reaches []string      // the numbers of the mutants that would have made a difference
}

// build takes its build tags from GOFLAGS. An argument is a file, with an optional list of functions.
func (s *suite) build(arguments []string) ([]mutant, error) {
	p, sources := &planter{files: token.NewFileSet()}, map[string]string{}
	for _, argument := range arguments {
		name, functions, _ := strings.Cut(argument, ":")
		source, err := os.ReadFile(name) // #nosec G304 -- the developer names it
		if err != nil {
			return nil, err
		}
		pkg, mutated, err := p.plant(name, string(source), strings.FieldsFunc(functions, func(r rune) bool { return r == ',' }))
		if err != nil {
			return nil, err
		}
		sources[name], sources["mutants.go"] = mutated, fmt.Sprintf(support, pkg)
	}
	replaced, overlay := map[string]string{}, filepath.Join(s.dir, "overlay.json")
	var failed error
	for name, source := range sources {
		replaced[name] = filepath.Join(s.dir, filepath.Base(name))
		failed = errors.Join(failed, os.WriteFile(replaced[name], []byte(source), 0o600))
	}
	encoded, err := json.Marshal(struct{ Replace map[string]string }{replaced})
	if err := errors.Join(failed, err, os.WriteFile(overlay, encoded, 0o600)); err != nil {
		return nil, err
	}
	build := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", overlay, "-o", s.binary, ".") // #nosec G204 -- its own files
	build.Stderr = os.Stderr
	return p.mutants, build.Run()
}

// list returns a value of -test.run for each test.
func (s *suite) list() (patterns []string, _ error) {
	names, err := exec.Command(s.binary, "-test.list", *tests).Output() // #nosec G204 -- its own binary
	if err != nil {
		return nil, err
	}
	for name := range strings.FieldsSeq(string(names)) {
		if matches, err := regexp.MatchString(*split, name); err != nil {
			return nil, err
		} else if !matches {
			patterns = append(patterns, "^"+name+"$")
			continue
		}
		output, _, err := s.execute([]test{{name: "^" + name + "$", cost: time.Minute}}, "MUTANT=", "-test.v")
		if err != nil {
			return nil, fmt.Errorf("%s fails without a mutant: %w\n%s", name, err, output)
		}
		for _, subtest := range regexp.MustCompile(`--- PASS: \w+/([^/ ]+) `).FindAllSubmatch(output, -1) {
			patterns = append(patterns, "^"+name+"$/^"+regexp.QuoteMeta(string(subtest[1]))+"$")
		}
	}
	return patterns, nil
}

// trace runs each test without a mutant.
func (s *suite) trace() error {
	names, err := s.list()
	if err != nil {
		return err
	}
	for i, name := range names {
		file := filepath.Join(s.dir, fmt.Sprint("trace", i))
		output, cost, err := s.execute([]test{{name: name, cost: time.Minute}}, "MUTANT_TRACE="+file)
		if err != nil {
			return fmt.Errorf("%s fails without a mutant: %w\n%s", name, err, output)
		}
		reached, err := os.ReadFile(file) // #nosec G304 -- its own file
		if err != nil {
			return err
		}
		s.tests = append(s.tests, test{name, cost, strings.Fields(string(reached))})
	}
	slices.SortFunc(s.tests, func(a, b test) int { return cmp.Compare(a.cost, b.cost) })
	return nil
}

func (s *suite) reaching(id int) []test {
	return slices.DeleteFunc(slices.Clone(s.tests), func(t test) bool { return !slices.Contains(t.reaches, strconv.Itoa(id)) })
}

var failure = regexp.MustCompile(`--- FAIL: \w+|panic: .{0,60}|fatal error: .*|goleak: `)

// try returns how the tests fail with a mutant, or "". Each process gets twice the work of the last.
func (s *suite) try(id int) string {
	var spent time.Duration
	for left := s.reaching(id); len(left) > 0 && spent < *budget; {
		n := 0
		for limit := min(2*spent+50*time.Millisecond, *budget); n < len(left) && spent < limit; n++ {
			spent += left[n].cost
		}
		if output, _, err := s.execute(left[:n], fmt.Sprint("MUTANT=", id)); err != nil {
			return cmp.Or(string(failure.Find(output)), err.Error())
		}
		left = left[n:]
	}
	return ""
}

// execute runs tests until one fails. It limits CPU time, which ends a loop early and does not
// depend on the machine's load. The far longer limit on real time ends a deadlock.
func (s *suite) execute(tests []test, variable string, flags ...string) (output []byte, cost time.Duration, err error) {
	var names []string
	limit := time.Second
	for _, t := range tests {
		names, limit = append(names, t.name), limit+3*t.cost
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*limit)
	defer cancel()
	arguments := []string{"-c", `ulimit -t "$0" && exec "$@"`, fmt.Sprint(int(limit.Seconds())), s.binary, "-test.failfast", "-test.run=" + strings.Join(names, "|")}
	command := exec.CommandContext(ctx, "sh", slices.Concat(arguments, strings.Fields(*testFlags), flags)...) // #nosec G204 -- its own binary
	var buffer bytes.Buffer
	command.Env, command.Stdout, command.Stderr = append(os.Environ(), variable, "GOMAXPROCS=1", "GOGC=400"), &buffer, &buffer
	if err = command.Run(); command.ProcessState != nil {
		cost = command.ProcessState.UserTime() + command.ProcessState.SystemTime()
	}
	return buffer.Bytes(), cost, err
}
