package embedded_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// logKind is a topic's configuration, and what that promises without storage.sync.
type logKind struct {
	name    string
	configs map[string]string
	// flushEvery is flush.messages, or 0.
	flushEvery                            int64
	flushMs, mirrored, compacted, expires bool
}

var logKinds = []logKind{
	{name: "plain"},
	{name: "flush-1", configs: map[string]string{"flush.messages": "1"}, flushEvery: 1},
	{name: "flush-3", configs: map[string]string{"flush.messages": "3"}, flushEvery: 3},
	{name: "flush-ms", configs: map[string]string{"flush.ms": "700"}, flushMs: true},
	{name: "mirror", configs: map[string]string{mirror.SourceConfig: "source"}, flushEvery: 1, mirrored: true},
	{name: "compacted", configs: map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "flush.messages": "1"}, flushEvery: 1, compacted: true},
	{name: "expiring", configs: map[string]string{"retention.bytes": "20000"}, expires: true},
}

// durableLog is a topic with one partition, and what its clients know about it.
type durableLog struct {
	logKind
	m       *machine
	id      backend.Partition
	writers []*logWriter
	limited bool // the size limit may shorten it

	mu sync.Mutex
	// known has the records that were acknowledged or read, by offset.
	known map[int64]logRecord
	// safeBelow is the offset below which they survive a power failure.
	safeBelow int64
	// The log start offset must be at least deleted. DeleteRecords has been asked for at most doomed.
	deleted, doomed int64
	// unprotected is set once the store cannot know of a failed sync, which can damage the log.
	unprotected bool
	shortened   bool
}

// logRecord identifies a record. Each writer's serial numbers rise.
type logRecord struct{ writer, serial int }

func (r logRecord) key() string { return fmt.Sprint((r.writer + r.serial) % 5) }

// logWriter has one batch in flight. If it has a producer ID, it retries until that is acknowledged.
type logWriter struct {
	next     logRecord
	producer int64
	sequence int32
}

// createLogs creates two topics. Any 21 seeds in a row have each kind with and without storage.sync.
func (m *machine) createLogs(seed uint64) {
	first := int(seed % uint64(len(logKinds)))
	for _, i := range []int{first, (first + 1 + m.rng.IntN(len(logKinds)-1)) % len(logKinds)} {
		l := &durableLog{logKind: logKinds[i], m: m, known: map[int64]logRecord{}}
		configs := map[string]string{"retention.ms": "-1"}
		maps.Copy(configs, l.configs)
		if m.limited {
			l.exposeToLimit(configs)
		}
		topic, err := m.store.CreateTopic(m.Context(), backend.NewTopic{Name: l.name, Partitions: 1, Overrides: configs})
		require.NoError(m, err)
		l.id.Topic = topic.ID
		for i, producer := range []int64{-1, 1000, 2000} {
			l.writers = append(l.writers, &logWriter{next: logRecord{writer: i}, producer: producer})
		}
		if m.sync {
			l.flushEvery = 1
		}
		m.logs = append(m.logs, l)
	}
}

func (l *durableLog) batch(r logRecord) recordtest.Batch {
	size := (r.writer + r.serial) * 7919 % int(max(l.m.segmentBytes/20, 3000))
	return recordtest.New(recordtest.Record{Key: []byte(r.key()), Value: fmt.Appendf(nil, "%d %d %s", r.writer, r.serial, strings.Repeat("x", size))}).At(time.Now().UnixMilli())
}

func (l *durableLog) parse(r backendtest.Record) (id logRecord) {
	_, err := fmt.Sscanf(string(r.Value[:min(len(r.Value), 30)]), "%d %d", &id.writer, &id.serial)
	assert.NoError(l.m, err)
	return id
}

// learn records that an offset has a record, and that those below safeBelow are on the disk.
func (l *durableLog) learn(offset int64, r logRecord, safeBelow int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, taken := l.known[offset]; taken {
		assert.Equal(l.m, old, r, "%s: offset %d has two records", l.name, offset)
	}
	l.known[offset], l.safeBelow = r, max(l.safeBelow, safeBelow)
}

func (l *durableLog) raiseSafe(offset int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.safeBelow = max(l.safeBelow, offset)
}

func (l *durableLog) write(w *logWriter, rng *rand.Rand) {
	if l.mirrored {
		l.copyFromSource(w, 1+rng.IntN(3))
		return
	}
	batch := l.batch(w.next)
	if w.producer >= 0 {
		batch = batch.From(w.producer, 0, w.sequence)
	}
	got := appendOne(l.m.store, l.id, batch)
	l.m.note("%s: append of %v: %+v", l.name, w.next, got)
	assert.NotErrorIs(l.m, got.Err, backend.ErrOutOfOrderSequence, l.name)
	if got.Err == nil {
		safeBelow := int64(0)
		if l.flushEvery > 0 {
			safeBelow = got.BaseOffset + 2 - l.flushEvery
		}
		l.learn(got.BaseOffset, w.next, safeBelow)
		w.sequence++
	}
	if got.Err == nil || w.producer < 0 {
		w.next.serial++
	}
}

// copyFromSource imports records whose serial number is their offset. Like a replica, it resumes
// at the end offset that the store reports, and never copies the records below that again.
func (l *durableLog) copyFromSource(w *logWriter, n int) {
	in := backend.Import{Partition: l.id, Source: "source", ExpectedEnd: int64(w.next.serial)}
	for i := range n {
		batch := l.batch(logRecord{serial: w.next.serial + i})
		batch.BaseOffset = in.ExpectedEnd + int64(i)
		in.Batches = append(in.Batches, batch.Batch(l.m))
	}
	got := l.m.store.Import(l.m.Context(), []backend.Import{in})[0]
	l.m.note("%s: import of %d at %d: %+v", l.name, n, in.ExpectedEnd, got)
	if got.Err == nil || errors.Is(got.Err, backend.ErrOffsetOutOfRange) {
		// A shortened log keeps its end offset if its whole last segment is lost.
		for offset := max(got.Bounds.Start, got.Bounds.End-5); offset < got.Bounds.End && !l.shortened; offset++ {
			l.learn(offset, logRecord{serial: int(offset)}, got.Bounds.End)
		}
		w.next.serial = int(got.Bounds.End)
	}
}

// trustStore takes the store at its word about what is synced. That includes the records that
// retention is deleting, which a power failure can bring back incompletely.
func (l *durableLog) trustStore() {
	if !l.expires && !l.limited {
		l.raiseSafe(l.m.store.Durable(l.id))
	}
}

// observe reads the last record.
func (l *durableLog) observe() {
	store := l.m.store
	l.trustStore()
	bounds, err := store.Bounds(l.m.Context(), l.id)
	if err != nil || bounds.End == bounds.Start {
		return
	}
	data, _, _ := store.Read(l.m.Context(), backend.Read{Partition: l.id, Offset: bounds.End - 1, AtLeastOne: true})
	for _, r := range backendtest.Records(l.m, data) {
		if l.learn(r.Offset, l.parse(r), 0); l.m.sync {
			l.raiseSafe(r.Offset + 1)
		}
	}
}

func (l *durableLog) deleteRecords(rng *rand.Rand) {
	bounds, err := l.m.store.Bounds(l.m.Context(), l.id)
	if err != nil || l.mirrored {
		return
	}
	before := min(rng.Int64N(bounds.End+3), bounds.End)
	l.doomed = max(l.doomed, before)
	_, err = l.m.store.DeleteRecords(l.m.Context(), l.id, before)
	if l.m.note("%s: delete before %d: %v", l.name, before, err); err == nil && l.m.sync && !l.expires && !l.limited && !l.shortened {
		l.deleted = max(l.deleted, before)
	}
}

func (l *durableLog) offline() bool {
	_, err := l.m.store.Bounds(l.m.Context(), l.id)
	return err != nil
}

func (l *durableLog) allSafe() {
	for offset := range l.known {
		l.raiseSafe(offset + 1)
	}
}

// idled is called after a working store has had time for flush.ms.
func (l *durableLog) idled() {
	if l.trustStore(); l.flushMs {
		l.allSafe()
	}
}

// unnoticedFailure is called if a process has died before it could record a failed sync. Topics
// that promise no syncs are not worth rewriting after every crash.
func (l *durableLog) unnoticedFailure() {
	l.unprotected = l.unprotected || l.flushEvery == 0 && !l.flushMs
}

// loseUnsafe forgets the records that a power failure may take.
func (l *durableLog) loseUnsafe() {
	if l.flushEvery != 1 {
		l.replaceProducers()
	}
	l.forgetFrom(l.safeBelow)
}

// loseFrom forgets records although they were synced.
func (l *durableLog) loseFrom(offset int64) {
	l.replaceProducers()
	l.forgetFrom(offset)
	l.shortened = true
}

func (l *durableLog) forgetFrom(first int64) {
	maps.DeleteFunc(l.known, func(offset int64, _ logRecord) bool { return offset >= first })
	l.safeBelow = min(l.safeBelow, first)
}

// replaceProducers is for a loss that may leave a gap in their sequence numbers.
func (l *durableLog) replaceProducers() {
	for _, w := range l.writers[1:] {
		w.producer = w.producer + 1
		w.sequence = 0
		w.next.serial = w.next.serial + 1
	}
}

// verify compares the log with what the clients know, and makes it the new baseline.
func (l *durableLog) verify() {
	m := l.m
	records, unreadable := consume(&box{TB: m, store: m.store}, l.id)
	bounds, err := m.store.Bounds(m.Context(), l.id)
	require.NoError(m, err)
	state := fmt.Sprintf("%s (%+v, safe below %d, files %v)", l.name, bounds, l.safeBelow, m.store.SegmentFiles(l.id))
	if l.unprotected {
		clear(l.known)
		return
	}
	require.Empty(m, unreadable, state)
	require.LessOrEqual(m, m.store.Durable(l.id), bounds.End, "%s: the next records count as synced already", state)
	require.GreaterOrEqual(m, bounds.Start, l.deleted, "%s: deleted records are back", state)

	found := map[int64]logRecord{}
	lastOfKey := map[string]int64{}
	lastOfWriter := map[int]int{}
	for _, r := range records {
		id := l.parse(r)
		if last, ok := lastOfWriter[id.writer]; ok {
			require.Greater(m, id.serial, last, "%s: offset %d is out of order or a duplicate", state, r.Offset)
		}
		found[r.Offset] = id
		lastOfKey[id.key()] = r.Offset
		lastOfWriter[id.writer] = id.serial
	}
	for offset, want := range l.known {
		switch got, ok := found[offset]; {
		case ok:
			require.Equal(m, want, got, "%s: offset %d", state, offset)
		case offset < l.doomed, offset < bounds.Start && l.expires, l.limitMayDelete(offset, bounds):
		case l.compacted && lastOfKey[want.key()] > offset:
		default:
			m.Fatalf("%s: record %v at offset %d is lost", state, want, offset)
		}
	}
	if (m.sync || l.mirrored) && !l.compacted && !l.shortened {
		require.Len(m, found, int(bounds.End-bounds.Start), "%s has a gap", state)
	}
	for offset := range found { // each read starts at an index entry
		if offset%3 == 0 {
			data, _, err := m.store.Read(m.Context(), backend.Read{Partition: l.id, Offset: offset, AtLeastOne: true})
			require.NoError(m, err, "%s: offset %d", state, offset)
			batch, _, err := record.Parse(data)
			require.NoError(m, err)
			require.Equal(m, offset, batch.BaseOffset, state)
		}
	}
	// What a consumer has read must stay too. With storage.sync, it is on the disk.
	l.known = found
	if m.sync {
		l.safeBelow = math.MaxInt64
	}
	l.safeBelow, l.doomed = min(l.safeBelow, bounds.End), bounds.Start
}
