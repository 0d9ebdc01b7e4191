package state

import (
	"encoding/hex"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/storage/format"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var orders = cluster.Partition{Topic: "orders", Index: 2}

func batchOf(offsets ...int64) (b Batch) {
	for _, offset := range offsets {
		r := cluster.Record{Offset: offset, Value: []byte{byte(offset)}}
		r.Headers.Append([]byte("trace"), nil)
		b.Add(&r)
	}
	return b
}

// history has every kind of entry, and a second run that makes a record of the first void.
var history = []struct {
	generation int64
	entries    []Entry
}{
	{1, []Entry{&Claim{SourceClusterID: "old", Host: "a", Selection: Selection{TopicPatterns: []string{"o*"}, ExcludeGroups: []string{"x", "y"}}}}},
	{1, []Entry{&Adopt{"orders", cluster.TopicID{1}, cluster.TopicID{2}}, &Begin{orders, 100, 0, 7, 1000}}},
	{1, []Entry{&Intent{orders, batchOf(100, 101, 105)}}},
	{1, []Entry{&Copied{orders, batchOf(100, 101, 105), 0}, &Skip{orders, 110, true}, &Intent{orders, batchOf(110)}}},
	{2, []Entry{&Claim{SourceClusterID: "old", Host: "b", ByFinishOrPromote: true}}},
	{1, []Entry{&Copied{orders, batchOf(110), 3}}},
	{2, []Entry{&Claim{SourceClusterID: "old", Host: "too late"}}},
	{2, []Entry{&Commit{orders, "billing", 2, false}, &Commit{orders, "billing", 2, true}, &Finish{"orders", true, true}}},
	{2, []Entry{&KeyStatus{orders, 2000}, &Stale{orders}, &Stop{orders, "truncated"}}},
}

func fixture(t testing.TB, version string) (values [][]byte) {
	text, err := os.ReadFile("testdata/" + version + ".hex")
	require.NoError(t, err)
	for line := range strings.FieldsSeq(string(text)) {
		value, err := hex.DecodeString(line)
		require.NoError(t, err)
		values = append(values, value)
	}
	return values
}

// A target that is restored from a backup can lose a run's claim, and then store its next record.
func TestRecordWithoutItsClaim(t *testing.T) {
	values := fixture(t, "v1")
	firstClaim, secondClaim, ofSecondRun := values[0], values[4], values[8]
	var s State
	for offset, value := range [][]byte{firstClaim, values[1], ofSecondRun, secondClaim} {
		require.NoError(t, s.fold(int64(offset), value, false))
	}
	require.Equal(t, "b", s.Claim.Host)
	require.False(t, s.Partition(orders).HasStaleKeys, "the record is void")

	// After a gap, the claim and other entries may be among the records that were missed.
	s = State{}
	require.NoError(t, s.fold(0, firstClaim, false))
	require.NoError(t, s.fold(2, values[1], true))
	require.ErrorIs(t, s.fold(3, ofSecondRun, false), errMissing)
}

// The fixture holds the values of a state topic, one in each line. It must never change.
func TestVersion1(t *testing.T) {
	var s State
	values := fixture(t, "v1")
	require.Len(t, values, len(history))
	for i, value := range values {
		generation, entries, err := decode(value)
		require.NoError(t, err)
		require.Equal(t, history[i].generation, generation)
		require.Equal(t, history[i].entries, entries)
		written, _ := encode(generation, entries, maxRecord)
		require.Equal(t, value, written)
		require.NoError(t, s.fold(int64(i), value, false))
	}
	p := s.Partition(orders)
	require.Equal(t, "b", s.Claim.Host)
	require.Equal(t, [4]int64{110, 3, 3, 4}, [4]int64{p.SourcePosition, p.TargetEnd, p.RecordCount, p.DeletedBeforeCopy})
	require.True(t, p.IsPending(batchOf(110)))
	require.True(t, p.IsCopiedCommit("billing", 2))
	require.True(t, s.Topics["orders"].Finished && s.Topics["orders"].FullyFinished && p.EverFinished && p.HasStaleKeys)
	require.Equal(t, [2]int64{105, 2000}, [2]int64{p.LastSourceOffset, p.KeysKnownAtMs})
	require.Equal(t, "truncated", p.StopReason)
}

// The fixture continues that of version 1. It must never change.
func TestVersion2(t *testing.T) {
	var s State
	for i, value := range append(fixture(t, "v1"), fixture(t, "v2")...) {
		require.NoError(t, s.fold(int64(i), value, false))
		generation, entries, err := decode(value)
		require.NoError(t, err)
		written, _ := encode(generation, entries, maxRecord)
		require.Equal(t, value, written)
	}
	require.Equal(t, map[string]Problem{"orders/2": {"orders/2", "no leader", true}}, s.Problems)
}

func TestDamagedState(t *testing.T) {
	values := fixture(t, "v1")
	require.ErrorIs(t, new(State).fold(0, []byte{4}, false), format.ErrNewer)
	require.ErrorIs(t, new(State).fold(0, values[0][:9], false), errMalformed)
	require.ErrorContains(t, new(State).fold(0, values[1], false), "the beginning of run 1 is missing")
}

func TestHashTellsFieldsApart(t *testing.T) {
	seen := map[Hash]bool{}
	for _, key := range [][]byte{nil, {}, {1}} {
		for _, value := range [][]byte{nil, {}, {1}} {
			seen[Hash(0).With(&cluster.Record{Key: key, Value: value})] = true
		}
	}
	require.Len(t, seen, 9)
}

func TestOffsetMapIsBounded(t *testing.T) {
	var m offsetMap
	random, span := rand.New(rand.NewPCG(1, 1)), Span{}
	for i := range int64(100_000) {
		span = Span{span.Source + span.Count + random.Int64N(2), span.Target + span.Count + random.Int64N(2), 1 + random.Int64N(5)}
		if m.add(span, position{i, 1}); len(m.sections) >= maxSections {
			t.Fatalf("%d sections after %d spans", len(m.sections), i)
		}
	}
	var spans int64
	for _, s := range m.sections {
		require.LessOrEqual(t, s.spans, m.spans/mergedFraction)
		spans += s.spans
	}
	require.Equal(t, m.spans, spans)
}

func FuzzDecode(f *testing.F) {
	for _, value := range slices.Concat(fixture(f, "v1"), fixture(f, "v2"), fixture(f, "v3")) {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		generation, entries, err := decode(value)
		if err != nil {
			return
		}
		written, _ := encode(generation, entries, 1<<30)
		_, again, err := decode(written)
		require.NoError(t, err)
		require.Equal(t, entries, again)
	})
}
