package backendtest

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// compaction checks that a backend either accepts cleanup.policy=compact, both for a new topic and as a change, or
// refuses both with a ConfigError that names that config.
func compaction(h *harness) {
	overrides := map[string]string{"cleanup.policy": "compact"}
	t, err := h.Backend.CreateTopic(h.Context(), backend.NewTopic{Name: "compacted", Partitions: 1, Overrides: overrides})
	plain := h.log("plain")
	altered := h.Backend.AlterTopic(h.Context(), plain.Topic, func(map[string]string) (map[string]string, error) { return overrides, nil })
	now, lookup := h.Backend.TopicByID(h.Context(), plain.Topic)
	require.NoError(h, lookup)
	if err == nil {
		require.NoError(h, altered)
		require.True(h, t.Config.Compact && now.Config.Compact)
		return
	}
	for _, err := range []error{err, altered} {
		var refused *backend.ConfigError
		require.ErrorAs(h, err, &refused)
		require.Equal(h, "cleanup.policy", refused.Name)
	}
	require.False(h, now.Config.Compact)
	_, err = h.Backend.Topic(h.Context(), "compacted")
	require.ErrorIs(h, err, backend.ErrUnknownTopic)
}

// compactedLog creates a topic whose records are due for compaction after a millisecond.
func (h *harness) compactedLog(configs ...string) backend.Partition {
	h.Helper()
	if h.Compact == nil {
		h.Skip("compaction cannot be run at will")
	}
	return h.log("t", append(configs, "cleanup.policy", "compact", "max.compaction.lag.ms", "1")...)
}

// keyed returns a batch of records given as key, value, key, value... An empty value is
// a tombstone.
func keyed(pairs ...string) recordtest.Batch {
	var records []recordtest.Record
	for i := 0; i+1 < len(pairs); i += 2 {
		r := recordtest.Record{Key: []byte(pairs[i])}
		if pairs[i+1] != "" {
			r.Value = []byte(pairs[i+1])
		}
		records = append(records, r)
	}
	return recordtest.New(records...).At(time.Now().UnixMilli())
}

// consume reads from an offset to the log end as a consumer does, one small read after
// another, and describes each record as "offset key=value". Batches may be empty.
func (h *harness) consume(p backend.Partition, from int64) (records []string) {
	h.Helper()
	for at, end := from, h.bounds(p).End; at < end; {
		b, _, err := h.Backend.Read(h.Context(), backend.Read{Partition: p, Offset: at, MaxBytes: 1000, AtLeastOne: true})
		require.NoError(h, err)
		for _, r := range Records(h, b) {
			if r.Offset >= at {
				records = append(records, fmt.Sprintf("%d %s=%s", r.Offset, r.Key, r.Value))
			}
		}
		batches := split(h, b)
		require.NotEmpty(h, batches, "no progress at offset %d of %d", at, end)
		next := batches[len(batches)-1].LastOffset() + 1
		require.Greater(h, next, at)
		at = next
	}
	return records
}

// compactTo compacts until a log has at most count records, or a minute has passed, and returns the records.
func (h *harness) compactTo(p backend.Partition, count int) []string {
	h.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(2 * time.Millisecond) {
		h.Compact()
		if records := h.consume(p, 0); len(records) <= count || time.Now().After(deadline) {
			return records
		}
	}
}

// afterRestarts calls check now, and after each kind of restart that the backend has.
func (h *harness) afterRestarts(check func()) {
	check()
	for _, restart := range []func() backend.Backend{h.Crash, h.Reopen, h.Crash, h.Crash} {
		if restart != nil {
			h.Backend = restart()
			check()
		}
	}
}

func compactionKeepsLatest(h *harness) {
	p := h.compactedLog()
	first := keyed("a", "1", "b", "1").From(7, 0, 0)
	h.store(p, first)
	h.store(p, keyed("c", "1", "a", "2", "d", "1", "b", ""))
	for i := range 50 {
		pairs := make([]string, 0, 40)
		for range 20 {
			pairs = append(pairs, "hot", fmt.Sprint(i))
		}
		h.store(p, keyed(pairs...))
	}
	h.store(p, keyed("d", "2"))
	want := []string{"2 c=1", "3 a=2", "5 b=", "1005 hot=49", "1006 d=2"}
	require.Equal(h, want, h.compactTo(p, len(want)))

	h.afterRestarts(func() {
		require.Equal(h, backend.Bounds{End: 1007}, h.bounds(p), "compaction does not move the bounds")
		require.Equal(h, want, h.consume(p, 0))
		require.Equal(h, want[3:], h.consume(p, 500))
		found, err := h.Backend.FindTime(h.Context(), p, 1)
		require.NoError(h, err)
		require.EqualValues(h, 2, found.Offset)
		if h.KeepsProducers {
			require.True(h, h.append(p, first).Duplicate, "a producer is known after all its records are gone")
		}
	})
}

func tombstonesExpire(h *harness) {
	p := h.compactedLog("delete.retention.ms", "0")
	h.store(p, keyed("gone", "1", "kept", "1"))
	h.store(p, keyed("gone", ""))
	require.Equal(h, "1 kept=1", h.compactTo(p, 2)[0])
	h.store(p, keyed("kept", "2")) // a backend may expire tombstones only in a pass over new records
	require.Equal(h, []string{"3 kept=2"}, h.compactTo(p, 1))
	h.afterRestarts(func() {
		h.Compact()
		require.Equal(h, []string{"3 kept=2"}, h.consume(p, 0))
	})
}

func compactionFollowsPolicy(h *harness) {
	p := h.compactedLog()
	setPolicy := func(policy string) {
		require.NoError(h, h.Backend.AlterTopic(h.Context(), p.Topic, func(map[string]string) (map[string]string, error) {
			return map[string]string{"cleanup.policy": policy, "max.compaction.lag.ms": "1"}, nil
		}))
	}
	h.store(p, keyed("a", "1", "a", "2"))
	require.Equal(h, []string{"1 a=2"}, h.compactTo(p, 1))

	setPolicy("delete")
	h.store(p, keyed("a", "3"))
	time.Sleep(2 * time.Millisecond)
	h.Compact()
	require.Equal(h, []string{"1 a=2", "2 a=3"}, h.consume(p, 0))

	setPolicy("compact,delete")
	require.Equal(h, []string{"2 a=3"}, h.compactTo(p, 1))
}
