package embedded_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"path"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/simdisk"
	"github.com/iggykafka/gateway/internal/test/tier"
)

var (
	firstSeed     = flag.Uint64("first", 0, "the first seed of TestDurability")
	seedCount     = flag.Uint64("seeds", 40, "the number of seeds of TestDurability")
	allShared     = flag.Bool("shared", false, "give every seed of TestDurability storage.sync and the shared log")
	allOverloaded = flag.Bool("overloaded", false, "give every seed of TestDurability the shared log, and more load than that takes")
)

// TestDurability runs concurrent writers, readers and background work on a disk with a page cache.
// Any file operation can be delayed, fail, or be the last before a crash or power failure, also
// during a recovery and several times in a row. The store must recover by itself, and keep what each
// durability setting promises (durabilitylog_test.go), also under overload (durabilitycrowd_test.go).
//
// The seed fixes the workload and the faults, but not the scheduling of goroutines, so a failing
// seed may need several runs to fail again.
func TestDurability(t *testing.T) {
	t.Parallel()
	testDurability(t, *firstSeed, tier.Seeds(*seedCount))
}

func testDurability(t *testing.T, first, seeds uint64, options ...func(*machine)) {
	var faults, withSharedLog, overloaded int
	defer func() {
		t.Logf("%d faults, %d of them with the shared log, and %d under overload", faults, withSharedLog, overloaded)
	}()
	for seed := first; seed < first+seeds; seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMachine(t, seed)
				for _, option := range options {
					option(m)
				}
				defer m.finish()
				m.start()
				m.createLogs(seed)
				if m.overloaded {
					m.createCrowd()
				}
				for round := 0; round < 8 && !t.Failed(); round++ {
					m.work()
					m.interrupt()
					m.verify()
				}
				if faults += m.saboteur.struck(); m.largeAppend > 0 {
					withSharedLog += m.saboteur.struck()
				}
				if m.crowd.waits.Load() > 0 {
					overloaded += m.saboteur.struck()
				}
			})
		})
	}
}

// machine is a store, its disk, and what its clients know.
type machine struct {
	*testing.T
	rng          *rand.Rand
	sync         bool
	segmentBytes int64
	// Appends below largeAppend go to the shared log, which holds sharedLogBytes.
	largeAppend, sharedLogBytes int64

	saboteur *saboteur
	disk     *simdisk.Disk
	boots    int
	process  *simdisk.FS
	store    *embedded.Store
	log      *zap.Logger
	logged   *observer.ObservedLogs

	logs []*durableLog
	// crowd has partitions if the machine is overloaded.
	crowd      crowd
	overloaded bool
	limited    bool // a size limit is applied in each round
	// commit is the last acknowledged offset commit, and safeCommit the last that survives a power failure.
	commit, safeCommit int64
	created            []string // acknowledged topics besides those of logs
	shortened          bool     // a segment has been cut short on purpose
}

func newMachine(t *testing.T, seed uint64) *machine {
	core, logged := observer.New(zap.InfoLevel)
	m := &machine{T: t, rng: rand.New(rand.NewPCG(seed, 1)), sync: seed%3 == 0 || *allShared, disk: simdisk.New(seed), log: zap.New(core), logged: logged}
	m.saboteur = &saboteur{rng: rand.New(rand.NewPCG(seed, 2)), log: m.log}
	m.segmentBytes = oneOf[int64](m.rng, 4000, 20_000, 400_000) // only the last has index entries
	if m.sync && (seed%12 != 0 || *allShared) {
		m.largeAppend, m.sharedLogBytes = oneOf[int64](m.rng, 1500, 2500, 64<<10), oneOf[int64](m.rng, 30_000, 1<<20, 1<<20)
	}
	m.crowd.m = m
	m.overloaded = seed%12 == 6 || *allOverloaded
	if m.overloaded {
		m.sync = true
		m.largeAppend, m.sharedLogBytes = 2500, 30_000
	}
	return m
}

func oneOf[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func (m *machine) note(format string, args ...any) { m.log.Sugar().Infof("test: "+format, args...) }

func (m *machine) finish() {
	if m.kill(); m.Failed() {
		for _, line := range m.logged.All() {
			m.Log(line.Message, line.ContextMap())
		}
	}
}

// Resolve implements embedded.Resolver, with segments below the smallest segment.bytes.
func (m *machine) Resolve(overrides map[string]string) topicconfig.Config {
	cfg := durabilityCatalog().Resolve(overrides)
	cfg.SegmentBytes = m.segmentBytes
	return cfg
}

var durabilityCatalog = sync.OnceValue(func() *topicconfig.Catalog {
	catalog, err := topicconfig.NewCatalog(nil)
	die(err)
	return catalog
})

// diskFault strikes after some of the operations that it selects.
type diskFault struct {
	selects      string // a key of selections
	after, times int
	err          error
	crash        bool // the process dies: at once, or just after it has got err
}

func isSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
}

// selections gives rare operations their share of the faults, and says about how many a round has.
var selections = map[string]struct {
	count   int
	matches func(errorfs.Op) bool
}{
	"any":    {150, func(errorfs.Op) bool { return true }},
	"topics": {60, func(op errorfs.Op) bool { return strings.Contains(op.Path, "topics") }},
	"segment syncs": {8, func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileSyncData && strings.Contains(op.Path, "topics")
	}},
	"shared log": {25, func(op errorfs.Op) bool { return strings.HasPrefix(op.Path, sharedLogDir) }},
	"trims": {3, func(op errorfs.Op) bool {
		return op.Kind == errorfs.OpFileSyncData && path.Ext(op.Path) == ".log" && strings.Contains(op.Path, "topics")
	}},
	"metadata syncs": {8, func(op errorfs.Op) bool { return isSync(op) && strings.Contains(op.Path, "meta") }},
}

// saboteur delays operations at random, and carries out one fault at a time.
type saboteur struct {
	mu    sync.Mutex
	rng   *rand.Rand
	log   *zap.Logger
	fault diskFault
	dying bool
	// faults counts the planned faults that have struck, each once, and the power failures.
	faults  int
	counted bool // the planned fault is among them
}

func (s *saboteur) struck() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.faults
}

func (s *saboteur) count() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults++
}

func (s *saboteur) plan(f diskFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault = f
	s.dying = false
	s.counted = false
}

func (s *saboteur) decide(op errorfs.Op) (yields int, crash bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if yields = oneOf(s.rng, 0, 0, 0, 2); isSync(op) {
		yields = oneOf(s.rng, 0, 3, 30)
	}
	switch f := &s.fault; {
	case s.dying:
		return 0, true, nil
	case f.times == 0 || !selections[f.selects].matches(op):
	case f.after > 0:
		f.after--
	case f.err != syscall.ENOSPC || op.Kind.ReadOrWrite() == errorfs.OpIsWrite:
		f.times--
		if !s.counted {
			s.faults, s.counted = s.faults+1, true
		}
		s.dying = f.crash
		s.log.Sugar().Infof("test: operation %d on %s: error %v, crash %t", op.Kind, op.Path, f.err, f.crash)
		return yields, f.crash && f.err == nil, f.err
	}
	return yields, false, nil
}

// planFault plans a fault. One in three ends the process, if it may.
func (m *machine) planFault(mayCrash bool) {
	f := diskFault{selects: oneOf(m.rng, "any", "topics", "segment syncs", "segment syncs", "metadata syncs"), times: oneOf(m.rng, 1, 1, 1, 3, 30)}
	if m.largeAppend > 0 && m.rng.IntN(3) == 0 {
		f.selects = oneOf(m.rng, "shared log", "trims")
	}
	f.after, f.err = m.rng.IntN(1+m.rng.IntN(2*selections[f.selects].count)), oneOf[error](m.rng, syscall.EIO, syscall.EIO, syscall.ENOSPC)
	f.crash = mayCrash && m.rng.IntN(3) == 0
	if f.crash {
		f.err = oneOf(m.rng, nil, nil, f.err)
	}
	m.saboteur.plan(f)
}

// attach begins a process. A delay yields instead of sleeping, because the store holds mutexes
// across I/O, which stop the virtual clock.
func (m *machine) attach() {
	var process *simdisk.FS
	process = m.disk.Attach(func(op errorfs.Op) error {
		yields, crash, err := m.saboteur.decide(op)
		for range yields {
			runtime.Gosched()
		}
		if crash {
			process.Kill()
		}
		return err
	})
	m.process = process
}

// inspect returns the disk without faults.
func (m *machine) inspect() vfs.FS { return m.disk.Attach(func(errorfs.Op) error { return nil }) }

// start starts the store, often after attempts that meet a fault.
func (m *machine) start() {
	cfg := withoutSync()
	cfg.Dir = "/data"
	cfg.Sync = m.sync
	cfg.OpenFiles = embedded.MinOpenFiles
	cfg.Compaction.Interval = time.Hour
	cfg.Compaction.Rate = 0
	for {
		if _, err := m.inspect().Stat("/data/SYNC_FAILED"); err != nil && m.disk.HasUnwrittenPages() {
			for _, l := range m.logs {
				l.unnoticedFailure()
			}
		}
		faulty, boot := m.rng.IntN(3) == 0, fmt.Sprint(m.boots)
		if m.saboteur.plan(diskFault{}); faulty {
			m.planFault(true)
		}
		m.attach()
		m.store = embedded.New(cfg, m, embedded.Options{FS: m.process, BootID: func() string { return boot }, Log: m.log})
		m.store.LimitSharedLog(m.largeAppend, m.sharedLogBytes)
		err := m.store.Start(m.Context())
		if m.note("start: %v", err); !faulty {
			require.NoError(m, err)
			return
		}
		if err == nil && m.heal() {
			return
		}
		m.kill()
		m.afterStop()
	}
}

// heal ends the faults, and waits until the store works again. It returns false if the process has died.
func (m *machine) heal() (alive bool) {
	m.saboteur.plan(diskFault{})
	if synctest.Wait(); m.process.Killed() {
		return false
	}
	m.note("heal")
	works := func() bool {
		return m.store.Healthy(m.Context()) == nil && m.store.HasRoom() && !slices.ContainsFunc(m.logs, (*durableLog).offline) && !m.crowd.offline()
	}
	for deadline := time.Now().Add(time.Minute); !works(); synctest.Wait() {
		require.True(m, time.Now().Before(deadline), "the store does not recover: %v", m.store.Healthy(m.Context()))
		time.Sleep(time.Second)
	}
	return true
}

func (m *machine) kill() {
	m.process.Kill()
	_ = m.store.Close()
}

// work runs all clients at once, usually into a fault.
func (m *machine) work() {
	if m.rng.IntN(5) > 0 {
		m.planFault(true)
	}
	var writers, others sync.WaitGroup
	var done atomic.Bool
	fork := func() *rand.Rand { return rand.New(rand.NewPCG(m.rng.Uint64(), 0)) }
	for _, l := range m.logs {
		for _, w := range l.writers {
			rng := fork()
			writers.Go(func() {
				for i := rng.IntN(10); i > 0 && !m.process.Killed(); i-- {
					l.write(w, rng)
				}
			})
		}
	}
	m.crowd.start(&writers, fork)
	if m.limited {
		rng := fork()
		writers.Go(func() { m.applyLimits(rng) })
	}
	for range 2 {
		rng := fork()
		others.Go(func() {
			for i := 0; i < 8 && !done.Load(); i++ {
				oneOf(rng, m.logs...).observe()
				for range rng.IntN(30) {
					runtime.Gosched()
				}
			}
		})
	}
	rng := fork()
	for i := rng.IntN(8); i > 0; i-- {
		m.administer(rng)
	}
	writers.Wait()
	done.Store(true)
	others.Wait()
	for i := rng.IntN(3); i > 0; i-- {
		m.administer(rng)
	}
}

// administer does one piece of background work, or changes the metadata.
func (m *machine) administer(rng *rand.Rand) {
	switch n, l := rng.IntN(12), oneOf(rng, m.logs...); {
	case n < 3:
		if _ = m.store.Tick(); n == 0 {
			m.store.Trim()
		}
	case n < 5:
		m.store.Compact()
	case n < 6:
		m.store.Retain()
	case n < 7:
		l.deleteRecords(rng)
	case n < 9: // this also syncs the checkpoints before it
		name := fmt.Sprint("topic-", rng.Uint64())
		if _, err := m.store.CreateTopic(m.Context(), backend.NewTopic{Name: name, Partitions: 1}); err == nil {
			m.created = append(m.created, name)
		}
	default: // some are large, so that the metadata log rolls
		commit := backend.CommittedOffset{Offset: m.commit + 1, Metadata: strings.Repeat("m", oneOf(rng, 0, 0, 3000, 3000, 150_000))}
		if m.store.CommitOffsets(m.Context(), "g", []backend.Commit{{Partition: m.logs[0].id, CommittedOffset: commit}}) == nil {
			m.commit++
			if m.sync {
				m.safeCommit = m.commit
			}
		}
	}
}

// interrupt ends a round. The store reopens itself, is closed, or crashes.
func (m *machine) interrupt() {
	if m.rng.IntN(3) == 0 { // the store may reopen into the same fault, or another
		if m.rng.IntN(2) == 0 {
			m.planFault(true)
		}
		time.Sleep(oneOf(m.rng, 1500*time.Millisecond, 6500*time.Millisecond))
	}
	switch n := m.rng.IntN(6); {
	case n < 2 && m.heal():
		time.Sleep(2 * time.Second) // longer than flush.ms and its retry
		for _, l := range m.logs {
			l.idled()
		}
		if n == 0 {
			return
		}
		m.kill()
	case n == 2:
		err := m.store.Close()
		if m.note("close: %v", err); err == nil && m.store.ClosedCleanly() {
			m.safeCommit = m.commit
			for _, l := range m.logs {
				l.allSafe()
			}
		}
	default:
		m.note("kill")
		m.kill()
	}
	m.afterStop()
	m.start()
}

// afterStop decides what happens to the disk while no process runs.
func (m *machine) afterStop() {
	switch n := m.rng.IntN(10); {
	case n < 5:
		survival := oneOf(m.rng, 0, 0, 50, 90)
		// Only storage.sync promises anything for a volume that is taken away and returns.
		if !m.sync || n < 2 {
			m.boots++
		}
		m.saboteur.count()
		m.note("power failure: %d%% survive, boot %d", survival, m.boots)
		m.disk, m.commit = m.disk.AfterPowerFailure(m.rng, survival), m.safeCommit
		for _, l := range m.logs {
			l.loseUnsafe()
		}
		if n%4 == 0 && len(m.logs) > 0 {
			m.shorten(oneOf(m.rng, m.logs...))
		}
	case n == 5 && m.sync:
		m.note("the cache is evicted")
		m.disk.Evict()
	}
}

// shorten cuts off the end of a log, as in a backup that has copied the metadata last.
func (m *machine) shorten(l *durableLog) {
	files, dir := m.inspect(), "/data/topics/"+l.id.Topic.String()
	names, _ := files.List(dir)
	names = slices.DeleteFunc(names, func(name string) bool { return path.Ext(name) != ".log" })
	if len(names) == 0 || l.compacted {
		return
	}
	name := path.Join(dir, slices.Max(names))
	if strings.Count(name, ".") > 1 { // a piece of a split segment, which never grows
		return
	}
	edit(m, files, name, func(data []byte) []byte { return data[:m.rng.IntN(len(data)+1)] })
	m.note("%s is shortened", name)
	m.disk, m.shortened = m.disk.Copy(), true
	var base int64
	_, err := fmt.Sscanf(path.Base(name), "0-%d.log", &base)
	require.NoError(m, err)
	l.loseFrom(base)
}

func (m *machine) verify() {
	ctx := m.Context()
	require.NoError(m, m.store.Healthy(ctx))
	for _, name := range m.created {
		_, err := m.store.Topic(ctx, name)
		require.NoError(m, err, name)
	}
	commits, err := m.store.FetchOffsets(ctx, "g", nil)
	require.NoError(m, err)
	require.GreaterOrEqual(m, commits[m.logs[0].id].Offset, m.commit, "the committed offset")
	for _, l := range m.logs {
		l.verify()
	}
	m.crowd.verify()
	if m.sync && !m.shortened { // a checkpoint covers only what is synced
		for _, alarm := range []string{"segment file is missing", "shorter than recorded", "records are missing"} {
			assert.Empty(m, m.logged.FilterMessageSnippet(alarm).All())
		}
	}
}
