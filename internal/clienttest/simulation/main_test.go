//go:build synctests

package simulation

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	planted "github.com/iggykafka/gateway/internal/test/mutate/active"
	"github.com/iggykafka/gateway/internal/test/sim"
)

var (
	first   = flag.Uint64("first", 1, "the first seed")
	seeds   = flag.Uint64("seeds", 3, "the number of seeds; the first three have one mode each, and the second the batch format")
	enough  = flag.Int64("enough", 0, "start no further seed once so many faults have struck (default: no limit)")
	workers = flag.Int("workers", runtime.GOMAXPROCS(0), "how many seeds run at once")
	saveIn  = flag.String("save", "", "the directory for the logs and histories of failed seeds (default: a temporary one)")
	debug   = flag.Bool("debug", false, "also log the clients, and the gateways at debug level")
	child   = flag.Bool("child", false, "run the first seed in this process, and log to standard output")
)

var storageOdds = flag.Int("storage", 4, "one round in so many begins with a fault of stored records")

// forcedFormat is the flag -format. If it is empty, each seed draws its own.
var forcedFormat = iggytest.ForcedFormat()

func forceFormat(text string) error {
	if forcedFormat = iggytest.Format(text); !slices.Contains([]iggytest.Format{"", iggytest.RecordFormat, iggytest.BatchFormat}, forcedFormat) {
		return errors.New("not a format")
	}
	return nil
}

const (
	logFile     = "log"
	historyFile = "history.json"
)

// totals counts what the seeds have done.
var totals struct{ seeds, faults, failures, cpu, judged, named, abandoned atomic.Int64 }

func TestMain(m *testing.M) {
	flag.Func("format", "record or batch, for all seeds (default: IGGY_TEST_FORMAT, or each seed draws its own)", forceFormat)
	goleak.VerifyTestMain(m, goleak.Cleanup(func(code int) {
		if totals.seeds.Load() > 0 {
			fmt.Printf("%d seeds, %d faults, %d failures in %v of CPU time\n",
				totals.seeds.Load(), totals.faults.Load(), totals.failures.Load(), time.Duration(totals.cpu.Load()).Round(time.Second))
		}
		if totals.judged.Load() > 0 {
			fmt.Printf("cluster health was judged in %d outages of a minute: it had to name the partitions in %d, and to fail without clients in %d\n",
				totals.judged.Load(), totals.named.Load(), totals.abandoned.Load())
		}
		os.Exit(code)
	}))
}

func TestSeeds(t *testing.T) { runSeeds(t, func(t *testing.T) { simulate(t, *first, *saveIn) }) }

// runSeeds runs each seed in a process of its own, so that a panic fails only that seed. There, it is the flag -first.
func runSeeds(t *testing.T, seed func(*testing.T)) {
	if *child {
		sim.Run(t, seed)
		return
	}
	if *saveIn != "" {
		require.NoError(t, os.MkdirAll(*saveIn, 0o750))
	}
	var running errgroup.Group
	running.SetLimit(*workers)
	for seed := *first; seed < *first+*seeds && (*enough == 0 || totals.faults.Load() < *enough); seed++ {
		running.Go(func() error { return runChild(t, seed) })
	}
	require.NoError(t, running.Wait())
}

// runChild fails the test if the seed fails. An error means that it could not be run or saved.
func runChild(t *testing.T, seed uint64) error {
	dir, err := os.MkdirTemp(*saveIn, fmt.Sprintf("seed-%d-", seed))
	if err != nil {
		return err
	}
	log, state, err := runProcess(t, os.Args[0], t.Name(), seed, forcedFormat, dir, "")
	if state == nil {
		return err
	}
	faults, cpu := bytes.Count(log, []byte(struck)), state.UserTime()+state.SystemTime()
	totals.seeds.Add(1)
	totals.faults.Add(int64(faults))
	totals.cpu.Add(int64(cpu))
	for marker, total := range map[string]*atomic.Int64{judged: &totals.judged, named: &totals.named, abandoned: &totals.abandoned} {
		total.Add(int64(bytes.Count(log, []byte(marker))))
	}
	if err == nil && faults == 0 {
		err = errors.New("no fault has struck")
	}
	if err == nil {
		if testing.Verbose() {
			fmt.Printf("seed %d passed: %d faults in %v of CPU time\n", seed, faults, cpu.Round(time.Millisecond))
		}
		return os.RemoveAll(dir)
	}
	t.Fail()
	totals.failures.Add(1)
	fmt.Printf("seed %d failed (%v), see %s\n%s\n", seed, err, dir, verdict(log))
	return os.WriteFile(filepath.Join(dir, logFile), log, 0o600)
}

// runProcess runs one seed of a test with a binary of this package, and a mutant unless that is empty. The state is nil if it could not start.
func runProcess(t *testing.T, binary, test string, seed uint64, format iggytest.Format, dir, mutant string) (log []byte, _ *os.ProcessState, _ error) {
	command := exec.CommandContext(t.Context(), binary, "-test.run=^"+test+"$", "-test.timeout=15m", "-child",
		fmt.Sprint("-first=", seed), "-format="+string(format), fmt.Sprint("-debug=", *debug), fmt.Sprint("-storage=", *storageOdds), "-faults="+*faultPattern, "-save="+dir)
	command.Args = append(command.Args, mutantFlags[mutant]...)
	command.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400", "GOTRACEBACK=all", planted.Variable+"="+mutant)
	log, err := command.CombinedOutput()
	return log, command.ProcessState, err
}

// failure returns the failure that ends a log.
func failure(log []byte) []byte {
	for _, start := range []string{"--- FAIL", "panic: ", "fatal error: ", "goleak: "} {
		if i := bytes.Index(log, []byte(start)); i >= 0 {
			return log[i:]
		}
	}
	return log
}

// verdict returns the beginning of the failure.
func verdict(log []byte) []byte {
	log = failure(log)
	return log[:min(len(log), 1000)]
}
