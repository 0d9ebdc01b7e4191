package embedded_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/tier"
)

// TestFaults runs a random workload on a disk with ENOSPC, EIO, short writes,
// crashes and power failures at any file operation, during recovery too. The store
// must always start again. What it acknowledged must be readable, in order and
// once, as far as storage.sync and flush.messages promise. The size limit may take only
// the oldest records of the topics that it does not protect.
//
// The seed fixes the workload and the faults. Background work also counts as file
// operations, so a failing seed may need several runs to fail again.
func TestFaults(t *testing.T) {
	t.Parallel()
	testFaults(t, tier.Seeds(12))
}

func testFaults(t *testing.T, seeds uint64) {
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			w := &faultWorld{T: t, rng: rand.New(rand.NewPCG(seed, 1)), sync: seed%2 == 1}
			w.disk = &faultyDisk{mem: vfs.NewCrashableMem(), rng: rand.New(rand.NewPCG(seed, 2))}
			defer w.kill()
			w.start()
			for range 5 {
				w.planFault(150)
				for i := 0; i < 40 && w.disk.alive(); i++ {
					w.operate()
				}
				w.interrupt()
				w.verify()
			}
		})
	}
}

// faultWorld is a store, its disk, and what its clients know.
type faultWorld struct {
	*testing.T
	rng   *rand.Rand
	disk  *faultyDisk
	sync  bool
	boots int
	store *embedded.Store

	serial int // numbers topics, records and commits
	topics []*faultTopic
}

// faultTopic has one partition.
type faultTopic struct {
	name   string
	policy string
	id     backend.Partition
	// deleted is set once the deletion was acknowledged. If doubtful is set, the
	// topic may or may not exist.
	deleted, doubtful bool

	records    map[int64]faultRecord // the records that must exist, by offset
	deletedTo  int64                 // DeleteRecords was asked to go this far
	producer   int64
	sequence   int32
	retry      *recordtest.Batch // the idempotent producer's unacknowledged batch
	commit     int64             // the committed offset is at least this
	safeCommit int64             // the same bound after a power failure
	lowered    bool              // an unsynced power failure may have lowered the commit to the log's end
	epoch      int32             // the leader epoch at the last verification
}

type faultRecord struct {
	key    string
	serial int
	safe   bool // it survives a power failure
}

// smallSegments makes logs roll after a few batches.
type smallSegments struct{ *topicconfig.Catalog }

func (c smallSegments) Resolve(overrides map[string]string) topicconfig.Config {
	cfg := c.Catalog.Resolve(overrides)
	cfg.SegmentBytes = 12_000
	return cfg
}

func (w *faultWorld) planFault(within int) {
	err := []error{syscall.ENOSPC, syscall.EIO, errCrashed}[w.rng.IntN(3)]
	after, count := w.rng.IntN(within), []int{1, 1, 3, 30}[w.rng.IntN(4)]
	w.Logf("plan: %v after %d operations, %d times", err, after, count)
	w.disk.plan(after, count, err)
}

// start starts the store, often with disk faults during the first attempts.
func (w *faultWorld) start() {
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(w, err)
	cfg := withoutSync()
	cfg.Dir = "/data"
	cfg.Sync = w.sync
	cfg.Compaction.Interval = time.Hour
	cfg.Compaction.Rate = 0
	for {
		faulty, boot := w.rng.IntN(3) == 0, fmt.Sprint(w.boots)
		if w.disk.plan(-1, 0, nil); faulty {
			w.planFault(130)
		}
		w.store = embedded.New(cfg, smallSegments{catalog}, embedded.Options{
			FS: w.disk.fs(), BootID: func() string { return boot }, Log: zaptest.NewLogger(w, zaptest.Level(zap.WarnLevel)),
		})
		err := w.store.Start(w.Context())
		if w.Log("start:", err); err == nil {
			w.store.StopSupervisor() // the workload decides when to reopen
		}
		if !faulty {
			require.NoError(w, err)
			return
		}
		if w.disk.calm() && err == nil {
			w.heal()
			return
		}
		if w.kill(); w.rng.IntN(2) == 0 {
			w.losePower()
		}
	}
}

// heal stops the faults and recovers the store, as it would itself, or as an
// operator would for an offline partition.
func (w *faultWorld) heal() {
	w.Log("reopen")
	if w.store.Reopen() != nil { // background work may have met the fault just now
		require.NoError(w, w.store.Reopen())
	}
}

func (w *faultWorld) kill() {
	w.disk.crash()
	_ = w.store.Close()
}

func (w *faultWorld) losePower() {
	percent := []int{0, 30, 70, 95}[w.rng.IntN(4)]
	w.Logf("power failure: %d%% of unsynced data survive", percent)
	w.disk.mem = crashed(w.disk.mem, percent, w.rng.Uint64())
	w.boots++
	for _, t := range w.topics {
		maps.DeleteFunc(t.records, func(_ int64, r faultRecord) bool { return !r.safe })
		t.commit = t.safeCommit
		t.lowered = !w.sync
		if !w.sync { // the producer's sequence numbers may have a gap now
			t.producer = t.producer + 1
			t.sequence = 0
			t.retry = nil
		}
	}
}

// interrupt ends a round by closing or crashing the store, and starts it again.
func (w *faultWorld) interrupt() {
	switch n := w.rng.IntN(4); {
	case n == 0 && w.disk.calm():
		w.heal()
		return
	case n == 1:
		online := !slices.ContainsFunc(w.topics, func(t *faultTopic) bool {
			_, err := w.store.Bounds(w.Context(), t.id)
			return err != nil && !t.deleted
		})
		err := w.store.Close()
		w.Log("close:", err)
		if err == nil && online && w.disk.alive() {
			w.allSafe()
		}
	default:
		w.Log("kill")
		w.kill()
	}
	if w.rng.IntN(2) == 0 {
		w.losePower()
	}
	w.start()
}

func (w *faultWorld) allSafe() {
	for _, t := range w.topics {
		t.safeCommit = t.commit
		for offset, r := range t.records {
			r.safe = true
			t.records[offset] = r
		}
	}
}

func (w *faultWorld) operate() {
	w.serial++
	live := slices.DeleteFunc(slices.Clone(w.topics), func(t *faultTopic) bool { return t.deleted || t.doubtful })
	n, ctx := w.rng.IntN(100), w.Context()
	if len(live) < 2 || n < 1 {
		w.createTopic()
		return
	}
	switch t := live[w.rng.IntN(len(live))]; {
	case n < 2:
		t.deleted = w.store.DeleteTopic(ctx, t.id.Topic) == nil
		t.doubtful = !t.deleted
	case n < 5:
		if bounds, err := w.store.Bounds(ctx, t.id); err == nil {
			before := w.rng.Int64N(bounds.End + 1)
			t.deletedTo = max(t.deletedTo, before)
			_, _ = w.store.DeleteRecords(ctx, t.id, before)
		}
	case n < 20: // some are large, so that the metadata log rolls and is flushed
		commit := backend.CommittedOffset{Offset: int64(w.serial), Metadata: strings.Repeat("m", []int{0, 3000, 90_000}[w.rng.IntN(3)])}
		if w.store.CommitOffsets(ctx, "g", []backend.Commit{{Partition: t.id, CommittedOffset: commit}}) == nil {
			t.commit = commit.Offset
			if w.sync {
				t.safeCommit = t.commit
			}
		}
	case n < 28:
		_ = w.store.Tick()
	case n < 33:
		w.store.Compact()
	case n < 36:
		w.store.Retain()
	case n < 42 && w.store.Healthy(ctx) != nil:
		w.Log("reopen:", w.store.Reopen())
	case n >= 94:
		w.store.ApplyLimit(20_000 + w.rng.Int64N(40_000))
	default:
		w.append(t)
	}
}

func (w *faultWorld) createTopic() {
	t := &faultTopic{name: fmt.Sprint("t", w.serial), records: map[int64]faultRecord{}}
	t.policy = []string{"keep", "flush", "compact", "expire", "limited", "limited"}[w.rng.IntN(6)]
	topic, err := w.store.CreateTopic(w.Context(), backend.NewTopic{Name: t.name, Partitions: 1, Overrides: map[string]map[string]string{
		"keep":    {"retention.ms": "-1"},
		"flush":   {"retention.ms": "-1", "flush.messages": "1"},
		"compact": {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"},
		"limited": {},
		"expire":  {"retention.ms": "-1", "retention.bytes": "20000"},
	}[t.policy]})
	t.id.Topic = topic.ID
	if err == nil {
		w.topics = append(w.topics, t)
	}
}

func (w *faultWorld) append(t *faultTopic) {
	batch := recordtest.New(recordtest.Record{
		Key: fmt.Append(nil, w.rng.IntN(5)), Value: fmt.Appendf(nil, "%d %s", w.serial, strings.Repeat("x", w.rng.IntN(5000))),
	}).At(time.Now().UnixMilli())
	if t.retry == nil && w.rng.IntN(2) == 0 {
		batch = batch.From(t.producer, 0, t.sequence)
		t.retry = &batch
	} else if t.retry != nil {
		batch = *t.retry
	}
	got := appendOne(w.store, t.id, batch)
	w.Logf("append %d to %s: %+v", serialOf(w, batch.Records[0].Value), t.name, got)
	require.NotErrorIs(w, got.Err, backend.ErrOutOfOrderSequence)
	if got.Err != nil {
		return
	}
	if t.retry != nil {
		t.retry, t.sequence = nil, t.sequence+1
	}
	r := faultRecord{string(batch.Records[0].Key), serialOf(w, batch.Records[0].Value), w.sync || t.policy == "flush"}
	if old, taken := t.records[got.BaseOffset]; taken {
		require.Equal(w, old.serial, r.serial, "offset %d of %s is acknowledged twice", got.BaseOffset, t.name)
	}
	t.records[got.BaseOffset] = r
}

func serialOf(t testing.TB, value []byte) int {
	text, _, _ := strings.Cut(string(value), " ")
	serial, err := strconv.Atoi(text)
	require.NoError(t, err)
	return serial
}

func (w *faultWorld) verify() {
	require.NoError(w, w.store.Healthy(w.Context()))
	commits, err := w.store.FetchOffsets(w.Context(), "g", nil)
	require.NoError(w, err)
	for _, t := range w.topics {
		_, err := w.store.Topic(w.Context(), t.name)
		if t.doubtful {
			t.doubtful, t.deleted = false, err != nil
		}
		if t.deleted {
			require.ErrorIs(w, err, backend.ErrUnknownTopic, t.name)
			continue
		}
		require.NoError(w, err, t.name)
		if t.lowered {
			bounds, err := w.store.Bounds(w.Context(), t.id)
			require.NoError(w, err)
			t.commit = min(t.commit, bounds.End)
			t.safeCommit = min(t.safeCommit, bounds.End)
			t.lowered = false
		}
		require.GreaterOrEqual(w, commits[t.id].Offset, t.commit, t.name)
		epoch := w.store.LeaderEpoch(t.id.Topic)
		require.Greater(w, epoch, t.epoch, t.name)
		t.epoch = epoch
		w.verifyLog(t)
	}
}

func (w *faultWorld) verifyLog(t *faultTopic) {
	records, unreadable := consume(&box{TB: w, store: w.store}, t.id)
	require.Empty(w, unreadable, t.name)
	found := map[int64]faultRecord{}
	latest := map[string]int64{}
	previous := 0
	for _, r := range records {
		serial := serialOf(w, r.Value)
		require.Greater(w, serial, previous, "%s: offset %d is out of order or a duplicate", t.name, r.Offset)
		previous, latest[string(r.Key)] = serial, r.Offset
		found[r.Offset] = faultRecord{string(r.Key), serial, w.sync || t.records[r.Offset].safe}
	}
	bounds, err := w.store.Bounds(w.Context(), t.id)
	require.NoError(w, err)
	for offset, want := range t.records {
		got, ok := found[offset]
		switch {
		case ok:
			require.Equal(w, want.serial, got.serial, "%s: offset %d", t.name, offset)
		case offset < t.deletedTo && offset < bounds.Start:
		case t.policy == "expire" && offset < bounds.Start:
		case t.policy == "limited" && offset < bounds.Start && w.keepsNewest(t, bounds):
		case t.policy == "compact" && latest[want.key] > offset:
		default:
			w.Fatalf("%s (%s, %+v): record %d at offset %d is lost; files: %v", t.name, t.policy, bounds, want.serial, offset, w.store.SegmentFiles(t.id))
		}
	}
	t.records = found // what a consumer has seen must stay, too
}

// keepsNewest reports whether a log has a record, or can have lost its last one to something other than the size limit.
func (w *faultWorld) keepsNewest(t *faultTopic, bounds backend.Bounds) bool {
	return bounds.Start < bounds.End || t.deletedTo >= bounds.End || !w.sync && w.boots > 0
}

// Whichever operation of Close fails, it must not report success unless all records are on the disk.
func TestCloseReportsAFailedSync(t *testing.T) {
	t.Parallel()
	for after := range 10 {
		w := &faultWorld{T: t, rng: rand.New(rand.NewPCG(6, 1))}
		w.disk = &faultyDisk{mem: vfs.NewCrashableMem(), rng: rand.New(rand.NewPCG(6, 2))}
		w.start()
		w.store.StopMaintainer()
		topic, err := w.store.CreateTopic(t.Context(), backend.NewTopic{Name: "t", Partitions: 1, Overrides: map[string]string{"retention.ms": "-1"}})
		require.NoError(t, err)
		w.topics = []*faultTopic{{name: "t", policy: "keep", id: backend.Partition{Topic: topic.ID}, records: map[int64]faultRecord{}}}
		for range 12 { // these fill several segments
			w.serial++
			w.append(w.topics[0])
		}
		w.disk.plan(after, 1, syscall.EIO)
		if w.store.Close() == nil {
			w.allSafe()
		}
		w.losePower()
		w.start()
		w.verifyLog(w.topics[0])
		w.kill()
	}
}
