package cleaner

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

func TestRemovedRecordsAreReadOnce(t *testing.T) {
	bubble(t, 0, func(r *rig) {
		r.size, r.guess = 10_000, 10_000
		r.send(value("cold"))
		for range 10_000 {
			r.send(value("hot"))
		}
		r.after(time.Hour)
		require.Equal(r, []int64{0, 10_000}, r.offsets())
		require.Less(r, r.read, 10_300)
	})
}

// A stretch has four records here. The gaps stand for records that the server cannot read at the moment.
func TestOnlyRemovedRecordsAreHiddenUnread(t *testing.T) {
	for seed := range uint64(20) {
		bubble(t, 0, func(r *rig) {
			random := rand.New(rand.NewPCG(seed, 0))
			r.size, r.guess, r.opts.MaxKeys = stretchBytes/4, stretchBytes/4, 5+int(seed)
			r.restart()
			latest, keyless, gaps := map[string]int64{}, []int64(nil), []int64(nil)
			for range 500 {
				record := value(strconv.Itoa(random.IntN(3)))
				switch random.IntN(30) {
				case 0:
					record = value(strconv.Itoa(random.IntN(40)))
				case 1:
					record, keyless = compaction.Record{}, append(keyless, r.end)
				case 2:
					record = compaction.Record{Outcome: compaction.Aborted}
				case 3:
					gaps, r.end = append(gaps, r.end), r.end+1
				}
				if record.Key != nil {
					latest[string(record.Key)] = r.end
				}
				r.send(record)
			}
			for range 20 {
				r.after(time.Hour)
			}
			require.ElementsMatch(r, slices.AppendSeq(keyless, maps.Values(latest)), r.offsets())
			require.EqualValues(r, len(r.offsets()), r.state.Kept())
			for _, gap := range gaps {
				require.Equal(r, gap, r.state.NextVisible(gap))
			}
		})
	}
}
