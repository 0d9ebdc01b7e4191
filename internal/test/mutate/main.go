// Command mutate plants bugs in packages, one at a time, and reports those that no test notices.
//
//	go run ./internal/test/mutate ./internal/health/watchdog
//	go run ./internal/test/mutate -tests ./core/backend/embedded/... -only trim.go ./core/backend/embedded/internal/wal
//
// It removes each statement, skips each call that returns only an error, forces each condition and moves
// each boundary. Any of the packages, or of those with the tests, can add named bugs in
// testdata/mutants.txt; see [planter.ParsePatches].
//
// A named bug that survives fails the run. Any other survivor is only reported, because some changes make no
// difference. There is no list of those: the same change can become a bug when the code around it changes.
//
// Each package's tests are built once, with all mutants. A first run finds out which tests each mutant can
// affect. Those then run until one fails: the cheapest first, and those that have found other mutants in the
// same function. The binaries, what each test reaches and the verdicts are kept in .cache/mutate.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/internal/test/mutate/planter"
)

var errNamedSurvivor = errors.New("a named bug has survived; give it a test")

type options struct {
	packages            []string
	tests, flags, cache string
	only                regexp.Regexp
	run, skip, split    regexp.Regexp
	named, list, resume bool
	budget              time.Duration
	workers             int
}

func parseOptions(arguments []string) *options {
	var o options
	all, none := regexp.MustCompile(""), regexp.MustCompile("^$")
	set := flag.NewFlagSet("mutate", flag.ExitOnError)
	set.TextVar(&o.only, "only", all, "run only the mutants whose name or file matches this `regexp`")
	set.BoolVar(&o.named, "named", false, "run only the mutants of "+namedFile)
	set.BoolVar(&o.list, "list", false, "list the mutants instead of running them")
	set.BoolVar(&o.resume, "resume", false, "keep earlier verdicts: a find until its function changes, and a survival until anything does")
	set.StringVar(&o.tests, "tests", "", "the `packages` whose tests run, separated by spaces (default: the mutated ones)")
	set.TextVar(&o.run, "run", all, "use only the tests that match this `regexp`")
	set.TextVar(&o.skip, "skip", none, "leave out the tests that match this `regexp`")
	set.TextVar(&o.split, "split", none, "treat each subtest of the tests and subtests that match this `regexp` as a test")
	set.StringVar(&o.flags, "flags", "", "flags for the test binaries, such as -test.short")
	set.StringVar(&o.cache, "cache", filepath.Join(".cache", "mutate"), "the `directory` for what later runs reuse")
	set.DurationVar(&o.budget, "budget", time.Minute, "the CPU time of the tests that a mutant may survive")
	set.IntVar(&o.workers, "workers", runtime.GOMAXPROCS(0), "how many tests run at once")
	_ = set.Parse(arguments) // exits after an error
	o.packages = set.Args()
	if o.tests == "" {
		o.tests = strings.Join(o.packages, " ")
	}
	return &o
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, parseOptions(os.Args[1:]), os.Stdout)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, o *options, out io.Writer) error {
	if len(o.packages) == 0 || o.workers < 1 {
		return errors.New("name the packages to mutate, and allow at least one worker; -help lists the flags")
	}
	mutated, err := planter.List(ctx, o.packages...)
	if err != nil {
		return err
	}
	tested, err := planter.List(ctx, strings.Fields(o.tests)...)
	if err != nil {
		return err
	}
	p, err := planter.New(mutated[0].Module.Dir)
	if err != nil {
		return err
	}
	lists := listsOf(mutated, tested)
	outdated := lists.plantNamed(p) // fails the run, but does not prevent it
	if err := p.Generate(ctx, o.packages...); err != nil {
		return err
	}

	mutants := slices.DeleteFunc(slices.Clone(p.Mutants), func(m planter.Mutant) bool { return !lists.covers(m) || !o.selects(m) })
	if len(mutants) == 0 {
		return errors.Join(outdated, errors.New("no mutant is selected"))
	}
	if o.list {
		for _, m := range mutants {
			fmt.Fprintf(out, "%s\t%s\n", m.Name, placeOf(m))
		}
		return outdated
	}

	s, err := newSuite(ctx, o, p, tested)
	if err != nil {
		return err
	}
	survivors, err := judge(ctx, o, s, mutants, out)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "%d mutants: %d found, %d survived\n", len(mutants), len(mutants)-len(survivors), len(survivors))
	if slices.ContainsFunc(survivors, func(m planter.Mutant) bool { return m.Named }) {
		return errors.Join(outdated, errNamedSurvivor)
	}
	return outdated
}

func (o *options) selects(m planter.Mutant) bool {
	return (m.Named || !o.named) && (o.only.MatchString(m.Name) || o.only.MatchString(placeOf(m)))
}

// placeOf returns "directory/file.go:line".
func placeOf(m planter.Mutant) string {
	dir, file := filepath.Split(m.At.Filename)
	return fmt.Sprintf("%s/%s:%d", filepath.Base(dir), file, m.At.Line)
}

// judge prints a verdict for each mutant.
func judge(ctx context.Context, o *options, s *suite, mutants []planter.Mutant, out io.Writer) (survivors []planter.Mutant, _ error) {
	var mu sync.Mutex
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(o.workers)
	for _, m := range mutants {
		work.Go(func() error {
			v, err := s.verdictOn(ctx, m)
			if err != nil {
				return err
			}
			mu.Lock()
			defer mu.Unlock()
			result := "found"
			if !v.Found {
				result = "SURVIVED"
				survivors = append(survivors, m)
			}
			_, err = fmt.Fprintf(out, "%s\t%s\t%s\t%s\n", result, m.Name, placeOf(m), v.Detail)
			return err
		})
	}
	err := work.Wait()
	return survivors, err
}
