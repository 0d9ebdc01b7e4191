package cleaner

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

func bubble(t *testing.T, segmentSize int64, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) { test(newRig(t, segmentSize)) })
}

func TestSupersededRecordsAndTombstones(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.send(value("a"), value("b"), compaction.Record{}, value("a"), tombstone("b"), compaction.Record{Tombstone: true})
		r.after(999 * time.Millisecond)
		require.Len(r, r.visible(), 6, "the active segment is not compacted")
		r.after(time.Millisecond)
		require.Equal(r, []int64{2, 3, 4, 5}, r.offsets())

		r.restart()
		r.after(time.Minute - time.Millisecond)
		require.Equal(r, []int64{2, 3, 4, 5}, r.offsets())
		r.after(time.Millisecond)
		require.Equal(r, []int64{2, 3, 5}, r.offsets(), "the tombstone expires without new records")
	})
}

func TestIdlePartitionCostsNoRequests(t *testing.T) {
	bubble(t, 1000, func(r *rig) {
		r.cfg.MinCleanableRatio = 0.5
		for i := range 100 {
			r.send(value(strconv.Itoa(i)))
		}
		r.after(time.Hour)
		r.send(value("1")) // dirty, but below the ratio
		r.after(time.Hour)
		r.calls = 0
		for range 10 {
			r.after(time.Hour)
		}
		require.Zero(r, r.calls)
		require.Len(r, r.visible(), 101)

		r.cfg.MaxCompactionLagMs = 5000
		r.after(0)
		require.Len(r, r.visible(), 100)
	})
}

func TestSegmentBytesAndMinimumLag(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.cfg.SegmentMs, r.cfg.SegmentBytes, r.cfg.MinCompactionLagMs = 1<<40, 2*recordSize, 10_000
		r.send(value("a"), value("a"))
		r.after(5 * time.Second)
		r.send(value("a"), value("a"))
		r.after(5*time.Second - time.Millisecond)
		require.Len(r, r.visible(), 4)
		r.after(time.Millisecond)
		require.Equal(r, []int64{1, 2, 3}, r.offsets())
	})
}

func TestOpenAndAbortedTransactions(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		aborted, open := tombstone("a"), value("a")
		aborted.Outcome, open.Outcome = compaction.Aborted, compaction.Undecided
		r.send(value("a"), aborted, open, value("a"))
		r.after(time.Hour)
		require.Equal(r, []int64{0, 2, 3}, r.offsets())
		r.all[2].Outcome = compaction.Committed
		r.after(time.Hour)
		require.Equal(r, []int64{3}, r.offsets())
	})
}

func TestPassSkipsLongHiddenRanges(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.send(value("old"))
		for range 20_000 {
			r.send(value("hot"))
		}
		r.after(time.Hour)
		require.Less(r, len(r.journal), 32)
		r.send(value("hot"))
		r.read = 0
		r.after(time.Hour)
		require.Equal(r, []int64{0, 20_001}, r.offsets())
		require.Less(r, r.read, 10)
	})
}

func TestStateLimitPausesCompaction(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		core, logs := observer.New(zap.WarnLevel)
		r.opts.MaxStateBytes, r.opts.MaxKeys, r.opts.Log = 0, 1<<20, zap.New(core)
		r.restart()
		for i := range minStateBytes {
			r.send(value(strconv.Itoa(i)), value("hot"))
		}
		r.after(time.Hour)
		r.after(time.Minute)
		require.Len(r, r.visible(), 2*minStateBytes)
		require.Equal(r, 1, logs.FilterMessageSnippet("iggy.compaction.memory").Len())

		for i := range minStateBytes { // now the hidden offsets are one range
			r.send(value(strconv.Itoa(i)))
		}
		r.after(longBackoff)
		require.Len(r, r.visible(), minStateBytes+1)
	})
}

func TestPassOverTruncatedLogIsNotSaved(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.send(value("a"), value("a"))
		r.before = func() error { r.state = new(State); return nil }
		r.after(time.Hour)
		require.Nil(r, r.journal)
	})
}

func TestPolicyChangeDuringPass(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.send(value("a"), value("a"))
		r.before = func() error { r.cfg.Compact = false; return nil }
		r.after(time.Hour)
		require.Len(r, r.visible(), 2)
	})
}

func TestStateOfFormerlyCompactedTopic(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.send(value("a"), value("a"))
		r.after(time.Hour)
		r.cfg.Compact = false
		r.send(value("a"))
		r.after(time.Hour)
		require.Equal(r, []int64{1, 2}, r.offsets())
		r.deleted = 1
		r.after(time.Hour)
		require.Nil(r, r.journal)
		require.Equal(r, []int64{1, 2}, r.offsets())
	})
}

func TestDeletesLeadingSegments(t *testing.T) {
	bubble(t, 1000, func(r *rig) {
		r.before = func() error { r.reconcile(); return nil }
		for i := range 200 {
			if r.send(value("hot")); i == 20 {
				r.end += 1 << 20 // an offset gap after a crash of the server
			}
		}
		r.send(compaction.Record{}) // a native message pins its segment and all later ones
		native := r.end - 1
		for range 100 {
			r.send(value("hot"))
		}
		r.blocked = true
		r.after(time.Hour)
		r.after(time.Minute)
		r.calls = 0
		r.after(time.Minute)
		require.Zero(r, r.calls, "a blocked deletion is not repeated at once")
		require.Zero(r, r.stored())
		r.after(time.Minute)
		require.Equal(r, Blocked, r.problem)

		r.blocked = false
		r.after(longBackoff)
		r.after(time.Minute)
		r.after(time.Minute)
		require.Equal(r, []int64{native, r.end - 1}, r.offsets())
		require.InDelta(r, native-5, r.stored(), 5)
		require.Empty(r, r.problem)
		r.restart()
		require.Zero(r, r.start(), "compaction does not move the log start")
	})
}

// TestModel runs random appends, failures, restarts and late segment deletions. At every
// request of the cleaner, consumers must see the latest value of every key, both now and
// after a crash at that point.
func TestModel(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			bubble(t, int64(seed%2)*700, func(r *rig) { runModel(r, random) })
		})
	}
}

func runModel(r *rig, random *rand.Rand) {
	r.opts.MaxKeys, r.cfg.DeleteRetentionMs = 1+random.IntN(8), 5000
	r.restart()
	keyless := random.IntN(3) == 0
	failing := true
	r.before = func() error {
		if !failing || random.IntN(3) == 0 {
			r.reconcile()
		}
		checkLatest(r, r.fakeLog)
		crashed := *r.fakeLog
		if crashed.state = nil; r.journal != nil {
			crashed.state, _ = Decode(r.journal)
		}
		checkLatest(r, &crashed)
		if failing && random.IntN(15) == 0 {
			return errInjected
		}
		return nil
	}
	for range 150 {
		switch n := random.IntN(20); {
		case n < 12:
			batch := make([]compaction.Record, 1+random.IntN(1+random.IntN(12)))
			for i := range batch {
				batch[i] = compaction.Record{Key: []byte{byte(random.IntN(6))}, Tombstone: random.IntN(4) == 0}
				if keyless && random.IntN(50) == 0 {
					batch[i].Key = nil
				} else if random.IntN(10) == 0 {
					batch[i].Outcome = compaction.Aborted
				}
			}
			r.send(batch...)
		case n < 17:
			r.after(time.Duration(random.IntN(4000)) * time.Millisecond)
		case n < 19:
			r.restart()
		default:
			r.deleted += random.Int64N(min(r.end-r.deleted, 10) + 1)
		}
	}
	failing = false
	for i := 0; i == 0 || r.state.progress().clean < r.end && r.deleted < r.end || len(r.state.progress().horizons) > 0; i++ {
		require.Less(r, i, len(r.all)+10, "compaction makes no progress")
		r.after(time.Hour)
	}
	checkLatest(r, r.fakeLog)
	seen := map[string]bool{}
	for _, m := range r.visible() {
		if m.Key != nil {
			require.False(r, m.Tombstone || m.Outcome == compaction.Aborted || seen[string(m.Key)], "offset %d is still visible", m.Offset)
			seen[string(m.Key)] = true
		}
	}
}

// checkLatest compares what a consumer makes of the log with what was produced.
func checkLatest(r *rig, l *fakeLog) {
	replay := func(records []Record) (latest [6]int64, keyless int) {
		for _, m := range records {
			switch {
			case m.Offset < l.deleted, m.Outcome == compaction.Aborted:
			case m.Key == nil:
				keyless++
			case m.Tombstone:
				latest[m.Key[0]] = 0
			default:
				latest[m.Key[0]] = m.Offset + 1
			}
		}
		return latest, keyless
	}
	want, wantKeyless := replay(l.all)
	got, gotKeyless := replay(l.visible())
	if got != want || gotKeyless != wantKeyless || l.start() != l.deleted {
		r.Fatalf("keys at %v, want %v; %d records without a key, want %d; log start %d, want %d",
			got, want, gotKeyless, wantKeyless, l.start(), l.deleted)
	}
}

func TestCompactionThatDoesNotKeepUpIsReported(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.opts.Rate = recordSize
		r.restart()
		rounds := func(records int) {
			for range 1 + troubledRounds {
				for range records {
					r.send(value("a"))
				}
				r.after(time.Second)
			}
		}
		rounds(10)
		require.Empty(r, r.problem)
		rounds(100)
		require.Equal(r, Backlog, r.problem)
		r.after(time.Second)
		require.Empty(r, r.problem, "it has caught up")
	})
}
