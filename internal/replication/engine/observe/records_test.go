package observe

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

const allCompacted = math.MaxInt64

func TestPass(t *testing.T) {
	for name, c := range map[string]struct {
		source, target string
		compactedBelow int64
		mismatch       string
	}{
		"equal":                           {"a=1 ~b=1 =2", "a=1 _ =2", 0, ""},
		"first record lost":               {"a=1 a=2 a=3", "_ a=2 a=3", 0, "the target lacks the source's records, as at offset 0"},
		"last record changed":             {"a=1 a=2 a=3", "a=1 a=2 a=4", 0, "the source has other records than those that were copied, as at offset 2"},
		"damaged":                         {"a=1 _ a=3", "a=1 ! a=3", 0, "the copy is damaged"},
		"damaged and compacted":           {"a=1 a=2 a=3", "a=1 ! a=3", allCompacted, "the copy is damaged"},
		"trimmed on the source":           {"# # a=3", "=1 =2 a=3", 0, ""},
		"trimmed on the target":           {"a=1 b=2 a=3", "# # a=3", 0, ""},
		"aborted after the copy":          {"_ ~a=2 a=3", "a=1 a=2 a=3", 0, "the source lacks records that the target has, as at offset 1"},
		"surplus without a key":           {"_ a=2 a=3", "=1 a=2 a=3", 0, "the source lacks records that the target has, as at offset 0"},
		"compacted unseen":                {"_ a=2 _", "a=1 a=2 b", 0, ""},
		"tombstone missed unseen":         {"_ _ b=1", "a=1 _ b=1", 0, "the source lacks the target's last record of 1 keys"},
		"each side compacted":             {"_ a=2 a=3", "a=1 _ a=3", allCompacted, ""},
		"compacted earlier":               {"a=1 a=2 a=3", "_ a=2 a=3", 1, ""},
		"lost after the policy changed":   {"a=1 a=2 a=3", "_ _ a=3", 1, "offset 1"},
		"lost before the policy changed":  {"b=1 a=2 a=3", "_ a=2 a=3", 1, "the target lacks the source's last record of 1 keys"},
		"old value and deleted key":       {"_ _ a=2", "b=1 a=1 _", allCompacted, "the source lacks the target's last record of 1 keys, and the target the source's of 1"},
		"tombstone expired":               {"_ _ b=1", "a=1 a b=1", allCompacted, ""},
		"keyless record dropped":          {"=1 a=1 b=1", "_ a=1 b=1", allCompacted, ""},
		"aborted value":                   {"a=1 ~a=2 b=1", "a=1 _ b=1", allCompacted, ""},
		"rewrite aborted":                 {"_ b=1 c=1 ~a=2", "a=1 b=1 c=1", allCompacted, "of 1 keys"},
		"two kinds of surplus":            {"~a=1 _ a=3", "a=1 =2 a=3", 0, "offset 1"},
		"repaired on the source":          {"a=1 _ c=1", "a=1 b=1 c=1", 0, "the source lacks the target's last record of 1 keys"},
		"last value lost on the source":   {"a=1 _ c=1", "a=1 a=2 c=1", allCompacted, "the source lacks the target's last record of 1 keys"},
		"last value lost on the target":   {"a=1 a=2 c=1", "a=1 _ c=1", allCompacted, "the target lacks the source's last record of 1 keys"},
		"tombstone lost on the target":    {"a=1 a c=1", "a=1 _ c=1", allCompacted, "the target lacks the source's last record of 1 keys"},
		"each side lost a record":         {"a=1 _ c=1", "_ b=1 c=1", 0, "each side lacks records"},
		"key expired":                     {"# b=1 c=1", "a=1 b=1 c=1", allCompacted, ""},
		"key deleted at the start":        {"# _ c=1", "a=1 b=1 c=1", allCompacted, "of 2 keys"},
		"rewritten later on the source":   {"_ _ c=1 a=2 b=2", "a=1 b=1 c=1", allCompacted, ""},
		"rewritten later on the target":   {"a=1 b=1 c=1", "_ b=1 c=1 a=2", allCompacted, ""},
		"empty key rewritten later":       {"_ b=1 c=1 ''=2", "''=1 b=1 c=1", allCompacted, ""},
		"a null key is not the empty key": {"_ b=1 c=1 =2", "''=1 b=1 c=1", allCompacted, "of 1 keys"},
		"another key was rewritten later": {"_ b=1 c=1 b=2", "a=1 b=1 c=1", allCompacted, "of 1 keys"},
	} {
		t.Run(name, func(t *testing.T) {
			comparer, source, target := sidesOf(c.source, c.target)
			var step PassStep
			pass := func() (err error) {
				for step = (PassStep{Pass: state.Pass{End: 3}}); ; {
					before := step.Pass
					step, err = comparer.AdvancePass(t.Context(), MirrorRange{CopiedRange: CopiedRange{SourcePosition: 3, TargetEnd: 3}, CompactedBelow: c.compactedBelow}, before)
					if err != nil || step.Mismatch != "" || step.Done {
						require.Equal(t, before, step.Pass)
						require.Equal(t, err == nil && step.Mismatch == "", step.Done)
						return err
					}
					require.NotEqual(t, before, step.Pass)
				}
			}
			require.NoError(t, pass())
			require.Contains(t, step.Mismatch, c.mismatch)
			require.Equal(t, c.mismatch == "", step.Done, step.Mismatch)
			if namesSource := strings.HasPrefix(step.Mismatch, "the source") || strings.HasPrefix(step.Mismatch, "each"); !step.Done {
				require.Equal(t, !namesSource, OnlyTargetLacks(step.Mismatch))
			}
			requireNoDroppedError(t, source, target, pass)
		})
	}
}

func TestStoredTextsOfEarlierReleasesMayBeAboutTheOnlyCopy(t *testing.T) {
	require.False(t, OnlyTargetLacks("the target lacks records of the source, or has others, as at offset 7"))
	require.False(t, OnlyTargetLacks("the target lacks the last record of 114 keys, or has another"))
	stopped := WithSaveAdvice("the source has lost records: offset 2 has changed since it was copied; " + RecopyAdvice)
	require.Equal(t, errRecordReplaced(2).Error(), stopped)
	require.Equal(t, stopped, WithSaveAdvice(stopped))
}

func TestPassIsInDoubtOfTheSource(t *testing.T) {
	c, source, _ := sidesOf("! a=1", "=1 a=1")
	_, err := c.AdvancePass(t.Context(), MirrorRange{}, state.Pass{End: 2})
	require.ErrorIs(t, err, errRead, "the copy may be the only whole one")
	source.log[0], source.policy = "_", "compact"
	_, err = c.AdvancePass(t.Context(), MirrorRange{}, state.Pass{End: 2})
	require.ErrorIs(t, err, errPolicyChanged)
}

func TestPassContinuesWindowByWindow(t *testing.T) {
	for first, word := range map[int64]string{windowRecords: "=1 ", 2: "=" + strings.Repeat("x", windowBytes/2) + " "} {
		log := strings.Repeat(word, int(first)) + "=1 =1"
		c, source, target := sidesOf(log, log)
		step, err := c.AdvancePass(t.Context(), MirrorRange{}, state.Pass{End: first + 2})
		require.NoError(t, err)
		require.Equal(t, PassStep{Pass: state.Pass{End: first + 2, Next: first}}, step)

		source.log[0], target.log[0] = "!", "!" // neither is read again
		step.Pass.SourceHasGaps = true
		step, err = c.AdvancePass(t.Context(), MirrorRange{}, step.Pass)
		require.NoError(t, err)
		require.Equal(t, PassStep{Pass: state.Pass{End: first + 2, Next: first + 2, SourceHasGaps: true}}, step)
	}
}

func TestLacking(t *testing.T) {
	c, source, target := sidesOf("=0 =1 =2 =3 =4 =5", "=0 _ ! =3 =9 =5")
	for limit, want := range map[int][]int64{1: {1}, 9: {1, 2, 4}} {
		var offsets []int64
		requireNoDroppedError(t, source, target, func() error {
			offsets = nil
			return c.VisitMissingRecords(t.Context(), CopiedRange{TargetEnd: 6}, 0, source.bounds(), func(r *cluster.Record) bool {
				offsets = append(offsets, r.Offset)
				return len(offsets) < limit
			})
		})
		require.Equal(t, want, offsets)
	}
}

func TestKeysMustDifferTwice(t *testing.T) {
	c, source, target := sidesOf("_ _", "a=1 _")
	source.before = func() error {
		target.log[0] = "_"
		return nil
	}
	for _, scans := range []int{2, 3} {
		d, err := c.CompareKeys(t.Context(), CopiedRange{SourcePosition: 2, TargetEnd: 2})
		require.NoError(t, err)
		require.Zero(t, d)
		require.Equal(t, scans, target.scans)
	}
}

func TestKeysOfAGrowingLog(t *testing.T) {
	c, source, _ := sidesOf("_ _", "a=1 b=1")
	source.before = func() error {
		source.log = append(source.log, fmt.Sprint(len(source.log), "=1"))
		if len(source.log) == 6 {
			source.log[5] = "a=2"
		}
		return nil
	}
	var d KeyDifference
	require.NoError(t, c.compareShard(t.Context(), CopiedRange{SourcePosition: 2, TargetEnd: 2}, keyShard{limit: 2}, &d))
	require.Equal(t, KeyDifference{OnlyOnTargetCount: 1, LastOnlyOnTargetOffset: 1}, d)
}

func TestKeysInShards(t *testing.T) {
	c, source, target := sidesOf("_ _ _ d=1 e=1 f=1 g=1 h=1 i=1 j=1", "a=1 b=1 c=1 d=1 e=1 f=1 _ _ _ _")
	for limit := 1; limit <= 10; limit++ {
		var d KeyDifference
		requireNoDroppedError(t, source, target, func() error {
			d, target.scans = KeyDifference{}, 0
			return c.compareShard(t.Context(), CopiedRange{SourcePosition: 10, TargetEnd: 10}, keyShard{limit: limit}, &d)
		})
		require.Equal(t, KeyDifference{OnlyOnTargetCount: 3, LastOnlyOnTargetOffset: 2, MissingOrChangedCount: 4, LaterOnSourceCount: 4}, d)
		require.Equal(t, limit == 10, target.scans == 1)
	}
}

func TestKeyTableIsBounded(t *testing.T) {
	table := keyTable{keyShard{limit: 1}, map[uint64]latest{}}
	put := func(word string) bool {
		return table.put(recordOf(0, word), func(entry *latest, value uint64) { entry.target = value })
	}
	require.Equal(t, []bool{true, true, true, false}, []bool{put("a=1"), put("a"), put("b=1"), put("c=1")})
}

func TestKeptKeys(t *testing.T) {
	log := &state.Log{State: state.State{Claim: state.Claim{SameOffsets: true}, Topics: map[string]*state.Topic{"": {Partitions: map[int32]*state.Partition{0: {SourcePosition: 9}}}}}}
	kept := func(start int64, retention bool) int64 {
		n, err := KeyDifference{OnlyOnTargetCount: 2, LastOnlyOnTargetOffset: 5, SourceStart: start}.LeftoverCount(t.Context(), log, cluster.Partition{}, retention)
		require.NoError(t, err)
		return n
	}
	require.Equal(t, []int64{2, 0, 0, 2}, []int64{kept(5, true), kept(6, true), kept(10, true), kept(6, false)})
}

func TestCompactionIsRemembered(t *testing.T) {
	c, source, target := sidesOf("a=1 a=2", "a=1")
	topic := &Topic{Stored: &state.Topic{}, Source: PresentFact(cluster.Topic{Leaders: []int32{1}}, time.Now())}
	p := topic.AddPartition()
	review := func(policy string) int64 {
		topic.SourceConfigs = Fact[cluster.Description]{}
		if policy != "unknown" {
			topic.SourceConfigs = PresentFact(cluster.Description{Effective: cluster.Configs{"cleanup.policy": policy}}, time.Now())
		}
		topic.Stored.Notes = map[string]string{state.CompactedNote: c.CompactedNoteValue(t.Context(), topic)}
		return p.CompactedBelow()
	}
	require.EqualValues(t, allCompacted, review("unknown"))
	require.Zero(t, review("delete"))
	require.EqualValues(t, allCompacted, review("compact"))
	require.EqualValues(t, allCompacted, review("unknown"))
	for _, side := range []*fakeSide{source, target} {
		side.before = func() error { return errRead }
		require.EqualValues(t, allCompacted, review("delete"))
		side.before = nil
	}
	target.policy = "compact"
	require.EqualValues(t, allCompacted, review("delete"))
	target.policy = "delete"
	require.EqualValues(t, 2, review("delete"))
	source.log = append(source.log, "a=3")
	require.EqualValues(t, 2, review("delete"))
}

func TestRetentionCausesNoComparisonOfKeys(t *testing.T) {
	c, _, _ := sidesOf("# b=1", "a=1 b=1")
	step, err := c.AdvancePass(t.Context(), MirrorRange{}, state.Pass{End: 2})
	require.NoError(t, err)
	require.Equal(t, PassStep{Pass: state.Pass{End: 2, Next: 2}}, step)
}

func TestWindowEndsWithinADamagedBatch(t *testing.T) {
	c, _, target := sidesOf("", "")
	target.before = func() error { return &cluster.BatchError{Next: 1000} }
	w, err := c.readWindow(t.Context(), cluster.Ref{}, 0, 5)
	require.NoError(t, err)
	require.EqualValues(t, 5, w.end)
}

func TestEqualShardKeepsTheSourceStart(t *testing.T) {
	c, source, _ := sidesOf("# a=1 b=1", "# a=1")
	d := KeyDifference{SourceStart: 1}
	require.NoError(t, c.compareShard(t.Context(), CopiedRange{SourcePosition: 2, TargetEnd: 2}, keyShard{limit: 2}, &d))
	require.Equal(t, KeyDifference{SourceStart: 1}, d)
	require.Equal(t, 1, source.scans, "later records matter only for keys that differ")
}
