package observe

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// fingerprintsOf takes the words of a fakeSide.
func fingerprintsOf(log string) (all []fingerprint) {
	for offset, word := range strings.Fields(log) {
		if r := recordOf(int64(offset), word); word != "_" {
			all = append(all, fingerprint{r.Offset, state.Fingerprint(r), r.Key})
		}
	}
	return all
}

func TestTailVerdict(t *testing.T) {
	for name, c := range map[string]struct {
		source, copied string
		rules          tailRules
		want           string
		missing        []int64
		matched        int64
	}{
		"equal":                              {"a=1 b=1", "a=1 b=1", tailRules{lastCopiedOffset: 1}, "whole", nil, 1},
		"another value":                      {"a=1 b=2", "a=1 b=1", tailRules{lastCopiedOffset: 1}, "offset 1 has changed", []int64{1}, 0},
		"another value, compacted":           {"a=2", "a=1", tailRules{0, true, 9}, "offset 0 has changed", []int64{0}, -1},
		"a record in a gap":                  {"a=1 b=1", "a=1 _", tailRules{0, true, 1}, "offset 1 has changed", nil, 0},
		"a record in a gap, translated":      {"a=1 b=1", "a=1 _", tailRules{0, false, 9}, "offset 1 has changed", nil, 0},
		"the mirror has compacted earlier":   {"a=1 a=2", "_ a=2", tailRules{1, true, 9}, "whole", nil, 1},
		"the mirror has compacted its tail":  {"a=1 b", "a=1 _", tailRules{0, true, 9}, "unsure", nil, 0},
		"superseded on the source":           {"_ a=2", "a=1 a=2", tailRules{1, true, 1}, "whole", nil, 1},
		"superseded where nothing compacts":  {"_ a=2", "a=1 a=2", tailRules{1, true, 0}, "whole", []int64{0}, 1},
		"another key supersedes nothing":     {"_ b=1", "a=1 b=1", tailRules{1, true, 9}, "whole", []int64{0}, 1},
		"no key supersedes nothing":          {"_ =2", "=1 =2", tailRules{1, true, 9}, "whole", []int64{0}, 1},
		"an earlier record is no successor":  {"a=1 _", "a=1 a=2", tailRules{1, true, 9}, "whole", []int64{1}, 0},
		"the source has none of the records": {"_ _", "a=1 b=1", tailRules{1, true, 9}, "whole", []int64{0, 1}, -1},
	} {
		t.Run(name, func(t *testing.T) {
			copied := fingerprintsOf(c.copied)
			v := tailVerdict{missing: copied, lastMatchOffset: -1}
			for _, source := range fingerprintsOf(c.source) {
				require.False(t, v.decided())
				v = c.rules.judge(v, source)
			}
			require.Contains(t, describeMatch(v.TailCheck, nil), c.want)
			require.Equal(t, c.want != "whole", v.decided())
			require.True(t, slices.EqualFunc(v.missing, c.missing, func(f fingerprint, offset int64) bool { return f.offset == offset }), v.missing)
			require.Equal(t, c.matched, v.lastMatchOffset)
			require.Equal(t, fingerprintsOf(c.copied), copied, "its argument is unchanged")
		})
	}
}
