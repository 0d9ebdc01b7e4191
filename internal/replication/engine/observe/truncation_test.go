package observe

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

func mirrorOf(target *fakeSide, compactedBelow int64) CopiedPartition {
	p := CopiedPartition{Stored: &state.Partition{}, IsMirror: true, CompactedBelow: compactedBelow}
	p.Stored.SetMirrorBounds(target.bounds().Start, target.bounds().End)
	return p
}

func describeMatch(m TailCheck, err error) string {
	switch {
	case err != nil:
		return "error: " + err.Error()
	case m.StopCause != nil:
		return m.StopCause.Error()
	case m.Inconclusive:
		return "unsure"
	}
	return "whole"
}

func TestEnds(t *testing.T) {
	gap, many := strings.Repeat(" _", 20), strings.Repeat(" =1", lastRecords-1)
	for name, c := range map[string]struct {
		source, target string
		compactedBelow int64
		want           string
	}{
		"equal":                        {"a=1 a=2 a=3", "a=1 a=2", 0, "whole"},
		"short":                        {"a=1", "a=1 a=2", 0, "ends at offset 1"},
		"short after a gap":            {"a=1", "a=1 _", 0, "ends at offset 1"},
		"short and replaced":           {"a=9", "a=1 a=2", 0, "ends at offset 1"},
		"replaced":                     {"a=8 a=9", "a=1 a=2", allCompacted, "offset 0 has changed"},
		"replaced before a gap":        {"a=9" + gap, "a=1" + gap, 0, "offset 0 has changed"},
		"equal before a gap":           {"a=1" + gap, "a=1" + gap, 0, "whole"},
		"oldest that is read":          {"=9" + many + gap, "=1" + many + gap, 0, "offset 0 has changed"},
		"too old to be read":           {"=9 =1" + many + gap, "=1 =1" + many + gap, 0, "whole"},
		"long and equal":               {"=1" + many + many, "=1" + many + many, 0, "whole"},
		"record in a gap":              {"a=1 a=2", "a=1 _", 1, "offset 1 has changed"},
		"only gaps":                    {"a=1 _", "_ _", 0, "offset 0 has changed"},
		"tail missing":                 {"a=1 _", "a=1 a=2", 1, "offset 1 has changed"},
		"all missing":                  {"_", "a=1", 0, "offset 0 has changed"},
		"aborted":                      {"~a=1 a=2", "a=1 a=2", 0, "offset 0 has changed"},
		"keyless missing":              {"_ a=2", "=1 a=2", 0, "offset 0 has changed"},
		"trimmed":                      {"# #", "a=1 a=2", 0, "whole"},
		"trimmed on the target":        {"a=1 _", "# _", 0, "whole"},
		"source compacted earlier":     {"_ a=2", "a=1 a=2", 1, "whole"},
		"source compacted unseen":      {"_ a=2", "a=1 a=2", 0, "unsure"},
		"target compacted earlier":     {"b=1 a=1 a=2", "b=1 _ a=2", 2, "whole"},
		"target compacted its tail":    {"b=1 a", "b=1 _", allCompacted, "unsure"},
		"unsure despite a trim":        {"# b=1 a", "c=1 b=1 _", allCompacted, "unsure"},
		"unsure ends the scan":         {"b=1 a !", "b=1 _ _", allCompacted, "unsure"},
		"compacted without successor":  {"_ b=1", "a=1 b=1", allCompacted, "unsure"},
		"earlier record is no excuse":  {"a=1 _", "a=1 a=2", allCompacted, "unsure"},
		"keyless records do not match": {"_ =2", "=1 =2", allCompacted, "unsure"},
		"damaged":                      {"a=1 a=2", "a=1 !", 0, "^error: the copy is damaged.*copy it again"},
	} {
		t.Run(name, func(t *testing.T) {
			comparer, source, target := sidesOf(c.source, c.target)
			var got string
			requireNoDroppedError(t, source, target, func() error {
				m, err := comparer.compareOne(t.Context(), mirrorOf(target, c.compactedBelow), cluster.Bounds{LastStable: source.bounds().End, End: source.bounds().End})
				got = describeMatch(m, err)
				require.True(t, name == "damaged" || !strings.Contains(fmt.Sprint(err), RecopyAdvice))
				return err
			})
			require.Regexp(t, c.want, got)
		})
	}
}

func TestEndsOfAChangingSource(t *testing.T) {
	c, source, target := sidesOf("a=1 _", "a=1 a=2")
	ends := func(stable int64) string {
		return describeMatch(c.compareOne(t.Context(), mirrorOf(target, 0), cluster.Bounds{LastStable: stable, End: 2}))
	}
	require.Contains(t, ends(1), "a transaction open at offset 1")
	source.policy = "compact"
	require.Equal(t, "unsure", ends(2))
	source.deleted = true
	require.Equal(t, "whole", ends(2), "the next snapshot finds that")
}

func TestEndsWithTranslatedOffsets(t *testing.T) {
	p := CopiedPartition{Stored: &state.Partition{SourcePosition: 3, TargetEnd: 1, RecordCount: 1, LastSourceOffset: 1, LastRecordHash: state.Fingerprint(recordOf(1, "a=1"))}, CompactedBelow: allCompacted}
	for log, want := range map[string]string{"b=1 a=1 _": "whole", "_ a=2 _": "offset 1", "_ a=1 b=1": "offset 2", "_ _ _": "unsure"} {
		c, source, _ := sidesOf(log, "")
		require.Contains(t, describeMatch(c.compareOne(t.Context(), p, source.bounds())), want, log)
	}
	c, source, _ := sidesOf("_", "")
	require.Equal(t, "whole", describeMatch(c.compareOne(t.Context(), CopiedPartition{Stored: &state.Partition{SourcePosition: 1}}, source.bounds())), "no record was copied")
}

func TestEpochs(t *testing.T) {
	c, source, _ := sidesOf("", "")
	lost := func(epoch int32, end int64) bool {
		source.epochEnd = end
		tail := &Tail{Epoch: epoch, ReachedInEpoch: 9, SourceBounds: cluster.Bounds{Start: 5, LeaderEpoch: 2}}
		c.CheckEpochEnds(t.Context(), []*Tail{tail})
		require.Equal(t, source.call(), tail.Err)
		return tail.StopCause != nil
	}
	require.Equal(t, []bool{false, true, true, false}, []bool{lost(0, 5), lost(0, 6), lost(1, 8), lost(1, 9)})
	require.False(t, lost(-1, 7) || lost(2, 7))
	source.before = func() error { return errRead }
	require.False(t, lost(1, 7))
}

func (c Comparer) compareOne(ctx context.Context, partition CopiedPartition, source cluster.Bounds) (TailCheck, error) {
	tail := &Tail{CopiedPartition: partition, SourceBounds: source}
	if err := c.CompareAllLastRecords(ctx, []*Tail{tail}); err != nil {
		return TailCheck{}, err
	}
	return tail.TailCheck, tail.Err
}
