package embedded_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// TestCompactModel compares a compacted partition with everything that was
// written to it, across compactions, restarts, crashes, power failures and
// DeleteRecords.
func TestCompactModel(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(rt *rapid.T) {
		m := newCompactModel(t, rt)
		defer m.close()
		rt.Repeat(map[string]func(*rapid.T){
			"append":  m.append,
			"compact": m.compact,
			"delete":  m.delete,
			"end":     m.end,
			"elapse": func(rt *rapid.T) {
				m.at.add(rapid.SampledFrom([]time.Duration{time.Second, 5 * time.Second, time.Minute}).Draw(rt, "time"))
			},
			"tick": func(rt *rapid.T) { require.NoError(rt, m.store.Tick()) },
			"":     m.check,
		})
		m.settle(rt)
	})
}

const (
	modelLag       = 3 * time.Second
	modelTombstone = 20 * time.Second
)

// written is a record of the model.
type written struct {
	key, value string
	null       bool
	time       int64
	headers    string
}

type compactModel struct {
	*box
	at       *clock
	p        backend.Partition
	start    int64
	all      []written // by offset
	last     recordtest.Batch
	base     int64 // of last
	producer int64
	seq      int32
	lag      time.Duration
	keys     int // maximum number of keys per compaction pass
}

func newCompactModel(t *testing.T, rt *rapid.T) *compactModel {
	cfg := withoutSync()
	cfg.Sync = rapid.Bool().Draw(rt, "sync")
	cfg.OpenFiles, cfg.Compaction.Rate = 16, 0
	m := &compactModel{keys: 1000, producer: drawProducer(rt)}
	if rapid.Bool().Draw(rt, "little memory") {
		m.keys = 10
	}
	if rapid.Bool().Draw(rt, "lag") {
		m.lag = modelLag
	}
	m.box, m.at, m.p = newCompactBox(t, cfg, "segment.bytes", "1048576",
		"delete.retention.ms", fmt.Sprint(modelTombstone.Milliseconds()),
		"min.compaction.lag.ms", fmt.Sprint(m.lag.Milliseconds()))
	return m
}

// drawRecord includes the values that are easily taken for one another: an empty key, value or header is not a null one.
func (m *compactModel) drawRecord(rt *rapid.T, offset int64) recordtest.Record {
	r := recordtest.Record{
		Key:       make([]byte, rapid.IntRange(0, 15).Draw(rt, "key")), // each is a prefix of the next
		Timestamp: m.at.ms() - rapid.Int64Range(0, 2000).Draw(rt, "age"),
		Headers:   rapid.SampledFrom([][]kmsg.Header{nil, {{Key: "null"}, {Value: []byte{}}, {Value: []byte("x")}}}).Draw(rt, "headers"),
	}
	switch rapid.SampledFrom([]string{"null", "text", "empty", "text", "text"}).Draw(rt, "value") {
	case "empty":
		r.Value = []byte{}
	case "text":
		r.Value = fmt.Append(nil, offset, strings.Repeat("x", rapid.SampledFrom([]int{0, 50, 150_000}).Draw(rt, "size")))
	}
	return r
}

// settle lets all records grow old and be compacted twice, after which only the latest values may be left of them.
func (m *compactModel) settle(rt *rapid.T) {
	end := int64(len(m.all))
	m.store.LimitKeys(1000)
	for range 3 {
		m.at.add(2 * modelTombstone)
		m.write(rt, pairs(m.at.ms(), "settling=1"))
		m.store.Compact()
	}
	m.checkRecords(rt)
	seen := map[string]bool{}
	for _, r := range m.read(rt) {
		require.False(rt, r.offset < end && (r.null || seen[r.key]), "key %q is not compacted at %d", r.key, r.offset)
		seen[r.key] = true
	}
}

func (m *compactModel) append(rt *rapid.T) {
	b := recordtest.New()
	base := int64(len(m.all))
	for i := range rapid.IntRange(1, 6).Draw(rt, "records") {
		b.Records = append(b.Records, m.drawRecord(rt, base+int64(i)))
	}
	b.Codec = record.Codec(rapid.IntRange(0, 4).Draw(rt, "codec"))
	if rapid.Bool().Draw(rt, "idempotent") {
		b = b.From(m.producer, 0, m.seq)
		m.seq += int32(len(b.Records))
		m.last, m.base = b, base
	}
	m.write(rt, b)
}

func (m *compactModel) write(rt *rapid.T, b recordtest.Batch) {
	base := int64(len(m.all))
	for _, r := range b.Records {
		m.all = append(m.all, written{string(r.Key), string(r.Value), r.Value == nil, r.Timestamp, fmt.Sprintf("%#v", r.Headers)})
	}
	out := appendOne(m.store, m.p, b)
	require.Equal(rt, backend.Appended{BaseOffset: base, LogStart: m.start, AppendTime: -1}, out)
}

// compact checks that no key appears twice in the compactable part of the log.
func (m *compactModel) compact(rt *rapid.T) {
	m.store.LimitKeys(m.keys)
	for range 1 + len(m.all)/m.keys { // enough passes for the key limit
		m.store.Compact()
	}
	if len(m.all) == 0 {
		return
	}
	limit := m.store.Active(m.p)
	for offset, r := range m.all {
		if r.time > m.at.ms()-m.lag.Milliseconds() {
			limit = min(limit, int64(offset))
		}
	}
	seen := map[string]int64{}
	for _, r := range m.read(rt) {
		if r.offset >= limit || m.lag > 0 {
			continue // one young record keeps its whole segment from being compacted
		}
		before, twice := seen[r.key]
		require.False(rt, twice, "key %q is left at %d and %d", r.key, before, r.offset)
		seen[r.key] = r.offset
	}
}

func (m *compactModel) delete(rt *rapid.T) {
	to := rapid.Int64Range(0, int64(len(m.all))).Draw(rt, "to")
	if to > m.start+3 && rapid.Bool().Draw(rt, "a little") {
		to = m.start + 3
	}
	start, err := m.store.DeleteRecords(m.Context(), m.p, to)
	require.NoError(rt, err)
	m.start = max(m.start, to)
	require.Equal(rt, m.start, start)
}

// end shuts down or crashes the store, and opens it again.
func (m *compactModel) end(rt *rapid.T) {
	how := rapid.IntRange(0, 7).Draw(rt, "end")
	switch {
	case how == 0:
		m.reopen()
	case how == 1:
		m.kill()
	case how == 2 && m.cfg.Sync:
		boot := fmt.Sprint("boot ", len(m.all))
		m.opts.BootID = func() string { return boot }
		m.lose(rapid.SampledFrom([]int{0, 40}).Draw(rt, "percent"))
	default:
		return
	}
	if len(m.last.Records) > 0 {
		out := appendOne(m.store, m.p, m.last)
		require.Equal(rt, backend.Appended{BaseOffset: m.base, LogStart: m.start, AppendTime: -1, Duplicate: true}, out)
	}
}

// present is a record that the log still has.
type present struct {
	offset int64
	key    string
	time   int64
	null   bool
}

// read reads the log, and compares each record with what was written.
func (m *compactModel) read(rt *rapid.T) (all []present) {
	end := int64(-1)
	for _, b := range batches(m, m.store, m.p) {
		require.Greater(rt, b.BaseOffset, end)
		end = b.LastOffset()
		require.NoError(rt, b.Read(m.Context(), 1<<20, func(r *record.Record) error {
			offset := b.BaseOffset + int64(r.OffsetDelta)
			if offset < m.start {
				return nil
			}
			var headers []kmsg.Header
			for h := r.Headers; h.Next(); {
				headers = append(headers, kmsg.Header{Key: string(h.Name), Value: h.Value})
			}
			require.NotNil(rt, r.Key, "offset %d", offset)
			got := written{string(r.Key), string(r.Value), r.Value == nil, b.BaseTimestamp + r.TimestampDelta, fmt.Sprintf("%#v", headers)}
			require.Equal(rt, m.all[offset], got, "offset %d", offset)
			all = append(all, present{offset, got.key, got.time, got.null})
			return nil
		}))
	}
	require.Equal(rt, int64(len(m.all))-1, max(end, int64(len(m.all))-1), "nothing behind the end")
	return all
}

// check verifies the log's bounds, and sometimes all records and lookups too.
func (m *compactModel) check(rt *rapid.T) {
	bounds, err := m.store.Bounds(m.Context(), m.p)
	require.NoError(rt, err)
	require.Equal(rt, backend.Bounds{Start: m.start, End: int64(len(m.all))}, bounds)
	if rapid.IntRange(0, 3).Draw(rt, "all") == 0 {
		m.checkRecords(rt)
	}
}

func (m *compactModel) checkRecords(rt *rapid.T) {
	left := m.read(rt)
	latest := map[string]int64{}
	for _, r := range left {
		latest[r.key] = r.offset
	}
	want := map[string]int64{}
	for offset := m.start; offset < int64(len(m.all)); offset++ {
		want[m.all[offset].key] = offset
	}
	for key, offset := range want {
		at, ok := latest[key]
		r := m.all[offset]
		if r.null && !ok {
			require.Greater(rt, m.at.ms(), r.time+modelTombstone.Milliseconds(), "the tombstone at %d went too early", offset)
			continue
		}
		require.True(rt, ok, "key %q is lost; its latest was at %d", key, offset)
		require.Equal(rt, offset, at, "key %q has an old value again", key)
	}
	if m.lag > 0 {
		m.checkLag(rt, left)
	}
	m.checkLookups(rt, left)
}

// checkLag verifies that all records younger than min.compaction.lag.ms remain.
func (m *compactModel) checkLag(rt *rapid.T, left []present) {
	there := map[int64]bool{}
	for _, r := range left {
		there[r.offset] = true
	}
	for offset := m.start; offset < int64(len(m.all)); offset++ {
		young := m.all[offset].time > m.at.ms()-modelLag.Milliseconds()
		require.True(rt, there[offset] || !young, "offset %d is young", offset)
	}
}

func (m *compactModel) checkLookups(rt *rapid.T, left []present) {
	ms := m.at.ms() - rapid.Int64Range(-1000, 100_000).Draw(rt, "time")
	none := backend.Found{Offset: -1, Timestamp: -1}
	first, latest := none, none
	for _, r := range left {
		if first == none && r.time >= ms {
			first = backend.Found{Offset: r.offset, Timestamp: r.time}
		}
		if r.time > latest.Timestamp {
			latest = backend.Found{Offset: r.offset, Timestamp: r.time}
		}
	}
	got, err := m.store.FindTime(m.Context(), m.p, ms)
	require.NoError(rt, err)
	require.Equal(rt, first, got)
	got, err = m.store.FindMaxTime(m.Context(), m.p)
	require.NoError(rt, err)
	require.Equal(rt, latest, got)

	if m.start == int64(len(m.all)) {
		return
	}
	offset := rapid.Int64Range(m.start, int64(len(m.all))-1).Draw(rt, "offset")
	var want int64
	for _, b := range batches(m, m.store, m.p) {
		if b.LastOffset() >= offset {
			want += int64(len(b.Bytes))
		}
	}
	size, _, err := m.store.Available(m.Context(), m.p, offset, 1<<40)
	require.NoError(rt, err)
	require.Equal(rt, want, size)
	b, _, err := m.store.Read(m.Context(), backend.Read{Partition: m.p, Offset: offset, MaxBytes: 1, AtLeastOne: true})
	require.NoError(rt, err)
	require.GreaterOrEqual(rt, split(m, b)[0].LastOffset(), offset)
}
