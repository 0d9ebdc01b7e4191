package embedded_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/test/simdisk"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

var update = flag.Bool("update", false, "update testdata/scenarios")

// TestScenarios shows what each step costs and leaves behind, which TestDurability cannot judge: a
// needless sync, or a checkpoint that is missing, loses no record. testdata/scenarios/README.md
// explains the commands and their output.
func TestScenarios(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/scenarios/*.txt")
	require.NoError(t, err)
	for _, file := range files {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		scenarios := strings.Split(strings.TrimSpace(string(text)), "\n\n")
		for i, want := range scenarios {
			title, _, _ := strings.Cut(want, "\n")
			t.Run(strings.Trim(title, "#. "), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { scenarios[i] = playScenario(t, want) })
				if !*update {
					require.Equal(t, want, scenarios[i], file)
				}
			})
		}
		if *update {
			require.NoError(t, os.WriteFile(file, []byte(strings.Join(scenarios, "\n\n")+"\n"), 0o600))
		}
	}
}

// scenario is a store with one topic, whose first partition is shown.
type scenario struct {
	*box
	disk         *simdisk.Disk
	process      *simdisk.FS
	logged       *observer.ObservedLogs
	boots        int
	segmentBytes int64
	id           backend.Partition
	last         recordtest.Batch // each start has a new producer
	resume       func() error     // ends what the last command that begins with begin- has begun
	kept         []byte
	shown        [2]string

	mu       sync.Mutex
	faults   []*scenarioFault
	held     chan struct{}
	output   []string
	accesses map[string]int // how often, or for reads and writes the first position plus one
}

type scenarioFault struct {
	operation, path string
	times           int
	err             error
}

func playScenario(t *testing.T, script string) string {
	core, logged := observer.New(zap.WarnLevel)
	s := &scenario{box: &box{TB: t, cfg: withoutSync()}, disk: simdisk.New(1), logged: logged, accesses: map[string]int{}}
	s.cfg.Dir = "/data"
	s.cfg.Compaction.Interval = time.Hour
	s.cfg.Compaction.Rate = 0
	s.opts.Log = zap.New(core)
	s.last.ProducerID = -1
	defer s.kill()
	var transcript []string
	for line := range strings.SplitSeq(script, "\n") {
		if strings.HasPrefix(line, " ") {
			continue
		}
		if transcript = append(transcript, line); line[0] == '#' {
			continue
		}
		for command := range strings.SplitSeq(line, "; ") {
			s.execute(strings.Fields(command))
			s.settle()
		}
		for _, output := range s.report() {
			transcript = append(transcript, "    "+shorten(output))
		}
	}
	return strings.Join(transcript, "\n")
}

var (
	segmentPaths  = regexp.MustCompile(`/data/topics/[-0-9a-f]{36}/(?:0-0{0,19}(\d))?`)
	topicPaths    = regexp.MustCompile(`/data/topics/[-0-9a-f]{36}`)
	shortNames    = strings.NewReplacer("00000000000000000000", "0", "input/output error", "EIO", "/data/topics", "topics")
	metadataPaths = regexp.MustCompile(`/data/meta/\d+\.log`)
	operations    = map[errorfs.OpKind]string{
		errorfs.OpCreate: "open-rw", errorfs.OpOpen: "open", errorfs.OpOpenDir: "open-dir", errorfs.OpStat: "stat", errorfs.OpMkdirAll: "mkdir",
		errorfs.OpFileReadAt: "read", errorfs.OpFileWriteAt: "write", errorfs.OpFileWrite: "write", errorfs.OpFileSyncData: "sync", errorfs.OpFileSync: "sync-dir",
		errorfs.OpRemove: "remove", errorfs.OpRename: "rename", errorfs.OpLink: "link",
	}
	scenarioErrors = map[string]error{"": syscall.EIO, "ENOSPC": syscall.ENOSPC, "EMFILE": syscall.EMFILE, "EACCES": syscall.EACCES, "ENOENT": syscall.ENOENT}
)

// shorten replaces the paths in a text with the names that scenarios use.
func shorten(text string) string {
	text = topicPaths.ReplaceAllString(segmentPaths.ReplaceAllString(text, "$1"), "topic")
	return shortNames.Replace(metadataPaths.ReplaceAllString(text, "metadata"))
}

func (s *scenario) settle() {
	time.Sleep(2 * time.Millisecond)
	synctest.Wait()
}

func (s *scenario) print(format string, args ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.output = append(s.output, strings.Join(strings.Fields(fmt.Sprintf(format, args...)), " "))
}

// inject counts the operations that cost time, and carries out the faults.
func (s *scenario) inject(op errorfs.Op) (err error) {
	if op.Path == "/data/LOCK" { // a round of background work begins; let the append that woke it finish
		time.Sleep(time.Microsecond)
	}
	name, path := operations[op.Kind], shorten(op.Path)
	s.mu.Lock()
	switch inTopics := strings.HasPrefix(op.Path, "/data/topics"); {
	case path == "metadata" && name == "sync", inTopics && slices.Contains([]string{"open-rw", "sync", "sync-dir", "remove", "rename", "link"}, name):
		s.accesses[name+" "+path]++
	case inTopics && (op.Kind == errorfs.OpFileReadAt || op.Kind == errorfs.OpFileWriteAt):
		if key := name + " " + path + " from"; s.accesses[key] == 0 {
			s.accesses[key] = int(op.Offset) + 1
		}
	}
	for _, f := range s.faults {
		if f.operation == name && (path == f.path || path == op.Path && strings.Contains(path, f.path)) && f.times > 0 {
			f.times, err = f.times-1, f.err
		}
	}
	held := s.held
	s.mu.Unlock()
	if held != nil && name == "sync" && path != "metadata" {
		<-held
	}
	return err
}

// report returns what has happened since the last one.
func (s *scenario) report() []string {
	state := s.changedState() // first, because it may read the disk
	s.mu.Lock()
	defer s.mu.Unlock()
	var accesses []string
	for _, access := range slices.Sorted(maps.Keys(s.accesses)) {
		switch n := s.accesses[access]; {
		case strings.HasSuffix(access, " from"):
			access = fmt.Sprint(access, " ", n-1)
		case n > 1:
			access = fmt.Sprintf("%s (%d times)", access, n)
		}
		accesses = append(accesses, access)
	}
	lines := slices.Sorted(slices.Values(s.output))
	if accesses != nil {
		lines = append(lines, "disk: "+strings.Join(accesses, ", "))
	}
	for _, entry := range s.logged.TakeAll() {
		lines = append(lines, fmt.Sprintf("%s: %.70s", entry.Level, entry.Message))
	}
	s.output = nil
	clear(s.accesses)
	return append(lines, state...)
}

func (s *scenario) changedState() (lines []string) {
	if s.store == nil {
		return nil
	}
	log, checkpoint := s.store.State(s.id)
	for i, state := range []string{"log: " + log, "checkpoint: " + checkpoint} {
		if state != s.shown[i] {
			lines, s.shown[i] = append(lines, state), state
		}
	}
	return lines
}

// Resolve implements embedded.Resolver.
func (s *scenario) Resolve(overrides map[string]string) topicconfig.Config {
	cfg := durabilityCatalog().Resolve(overrides)
	cfg.SegmentBytes, cfg.RetentionMs = s.segmentBytes, -1
	return cfg
}

func (s *scenario) start() {
	s.process = s.disk.Attach(s.inject)
	s.opts.FS, s.opts.BootID = s.process, func() string { return fmt.Sprint(s.boots) }
	s.store, s.shown = embedded.New(s.cfg, s, s.opts), [2]string{}
	s.store.LimitSharedLog(0, 0) // every append counts as large; see sharedlog_test.go for the others
	if err := s.store.Start(s.Context()); err != nil {
		s.print("error: %v", err)
		s.store = nil
	}
	s.last = recordtest.Batch{}.From(s.last.ProducerID+1, 0, -1)
}

func (s *scenario) kill() {
	if s.store != nil {
		s.process.Kill()
		_ = s.store.Close()
		s.store = nil
		s.logged.TakeAll()
	}
}

func (s *scenario) send(batch recordtest.Batch, partitions int) {
	var appends []backend.Append
	for i := range int32(partitions) {
		appends = append(appends, backend.Append{Partition: backend.Partition{Topic: s.id.Topic, Index: i}, Batch: batch.Batch(s)})
	}
	if got := s.store.Append(s.Context(), appends)[0]; got.Err != nil {
		s.print("error: %v", got.Err)
	} else if got.Duplicate {
		s.print("duplicate of %d", got.BaseOffset)
	}
}

func (s *scenario) execute(words []string) {
	options := map[string]string{}
	words = slices.DeleteFunc(words, func(word string) bool {
		name, value, isOption := strings.Cut(word, "=")
		if isOption {
			options[name] = value
		}
		return isOption
	})
	number := func(text, otherwise string) int {
		n, err := strconv.Atoi(cmp.Or(text, otherwise))
		require.NoError(s, err)
		return n
	}
	argument := func(i int) string { return append(words, "", "")[i] }
	nextBatch := func() recordtest.Batch { // of 1,000 bytes by default
		value := []byte(strings.Repeat("x", number(options["size"], "1000")-71))
		s.last = recordtest.New(recordtest.Record{Key: []byte("k"), Value: value}).From(s.last.ProducerID, 0, s.last.BaseSequence+1)
		return s.last
	}
	check := func(err error) {
		if err != nil {
			s.print("error: %v", err)
		}
	}
	switch ctx := s.Context(); words[0] {
	case "new":
		s.cfg.Sync, s.segmentBytes = argument(1) == "sync", int64(number(options["segment"], "3000"))
		if delete(options, "segment"); argument(1) == "mirror" {
			options[mirror.SourceConfig] = "source"
		}
		s.start()
		topic, err := s.store.CreateTopic(ctx, backend.NewTopic{Name: "t", Partitions: 2, Overrides: options})
		require.NoError(s, err)
		s.id.Topic = topic.ID
		s.report()
	case "start":
		last := s.last
		if s.start(); argument(1) == "resend" {
			s.send(last, 1)
		}
	case "stop":
		check(s.store.Close())
		s.store = nil
	case "kill":
		s.kill()
	case "power-off":
		s.kill()
		s.disk = s.disk.AfterPowerFailure(rand.New(rand.NewPCG(1, 1)), number(argument(1), "0"))
		s.boots++
	case "quiet":
		s.report()
	case "sleep":
		time.Sleep(time.Duration(number(argument(1), "")) * time.Millisecond)
	case "append":
		for range number(argument(1), "1") {
			s.send(nextBatch(), number(options["partitions"], "1"))
			s.settle()
		}
	case "begin-append":
		batch := nextBatch()
		go func() { s.send(batch, number(options["partitions"], "1")); s.print("finished") }()
	case "resend":
		s.send(s.last, 1)
	case "transact":
		check(txntest.Append(s, s.store, s.id, recordtest.Values("x").From(99, 0, int32(number(argument(1), "0")))).Err)
	case "read":
		records, unreadable := consume(s.box, s.id)
		bounds, _ := s.store.Bounds(ctx, s.id)
		size, _, _ := s.store.Available(ctx, s.id, bounds.Start, 1<<30)
		s.print("%d records in %d bytes, unreadable: %v", len(records), size, unreadable)
		s.mu.Lock()
		clear(s.accesses)
		s.mu.Unlock()
	case "checkpoint": // the new topic syncs it
		check(s.store.Tick())
		_, err := s.store.CreateTopic(ctx, backend.NewTopic{Name: fmt.Sprint(time.Now().UnixNano()), Partitions: 1})
		check(err)
	case "begin-checkpoint":
		s.resume = s.store.BeginCheckpoint()
	case "begin-other-flushes":
		s.resume = s.store.OccupyFlushSlots()
	case "end":
		check(s.resume())
	case "corrupt":
		check(s.store.Corrupt(s.id, argument(1)))
	case "import":
		bounds, _ := s.store.Bounds(ctx, s.id)
		in := backend.Import{Partition: s.id, Source: "source", ExpectedEnd: bounds.End}
		for i := range int64(number(argument(1), "")) {
			batch := nextBatch().From(-1, -1, -1)
			batch.BaseOffset = bounds.End + i
			in.Batches = append(in.Batches, batch.Batch(s))
		}
		check(s.store.Import(ctx, []backend.Import{in})[0].Err)
	case "verify":
		s.opts.FS = s.disk.Attach(func(errorfs.Op) error { return nil })
		report, err := embedded.Verify(ctx, s.cfg, s.opts)
		check(err)
		for _, problem := range report.Problems {
			s.print("%s: %s", problem.Path, problem.Description)
		}
	case "configure":
		check(s.store.AlterTopic(ctx, s.id.Topic, func(map[string]string) (map[string]string, error) { return options, nil }))
	case "compact":
		s.store.Compact()
	case "delete-records":
		_, err := s.store.DeleteRecords(ctx, backend.Partition{Topic: s.id.Topic, Index: int32(number(options["partition"], "0"))}, int64(number(argument(1), "")))
		check(err)
	case "delete-topic":
		check(s.store.DeleteTopic(ctx, s.id.Topic))
	case "fail", "mend", "hold", "release":
		s.mu.Lock()
		defer s.mu.Unlock()
		s.sabotage(words[0], &scenarioFault{argument(1), argument(2), number(options["times"], "1"), scenarioErrors[options["error"]]})
	default:
		s.damage(words[0], "/data/topics/"+s.id.Topic.String()+"/0-", argument(1), number(argument(2), "0"))
	}
}

func (s *scenario) sabotage(command string, fault *scenarioFault) {
	switch command {
	case "fail":
		s.faults = append(s.faults, fault)
	case "mend":
		s.faults = nil
	case "hold":
		s.held = make(chan struct{})
	case "release":
		close(s.held)
		s.held = nil
	}
}

// damage changes a segment's file while the store is stopped. segment is a base offset, with any generation.
func (s *scenario) damage(command, prefix, segment string, pos int) {
	files := s.disk.Attach(func(errorfs.Op) error { return nil })
	base, _, _ := strings.Cut(segment, ".")
	name := prefix + strings.Repeat("0", 20-len(base)) + segment + ".log"
	switch command {
	case "remove":
		require.NoError(s, files.Remove(name))
	case "keep":
		s.kept = contents(s, files, "/data/topics")[name]
	case "create", "restore":
		_, err := files.Create(name, vfs.WriteCategoryUnspecified)
		require.NoError(s, err)
		if command == "restore" {
			edit(s, files, name, func([]byte) []byte { return s.kept })
		}
	case "truncate":
		edit(s, files, name, func(data []byte) []byte { return data[:pos] })
	case "extend":
		edit(s, files, name, func(data []byte) []byte { return append(data, data[:pos]...) })
	case "flip":
		edit(s, files, name, flipAt(pos))
	case "zero":
		edit(s, files, name, func(data []byte) []byte { clear(data[pos:][:512]); return data })
	default:
		s.Fatalf("unknown command %s", command)
	}
	s.disk = s.disk.Copy()
}
