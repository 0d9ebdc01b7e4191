package format

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func runOf(timestamps ...int64) []*driver.Run {
	run := &driver.Run{}
	for _, ms := range timestamps {
		run.Entries = append(run.Entries, driver.RunEntry{Origin: uint64(ms) * 1000})
	}
	return []*driver.Run{run}
}

func TestSkipEarlierPassesNoLaterRecord(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const unknown = 1 << 40 // the timestamp of a message of which the gateway knows nothing
		var (
			written     latestWrites
			log         []int64
			truncations int
			now         = int64(2000)
		)
		lag := rapid.Int64Range(0, 50).Draw(t, "lag")
		for range rapid.IntRange(0, 60).Draw(t, "events") {
			switch rapid.IntRange(0, 40).Draw(t, "event") {
			case 20: // a native message
				log = append(log, unknown)
			case 21: // a record without a timestamp
				written.add(truncations, message.Position(len(log)), runOf(0))
				log = append(log, unknown)
			case 22: // a loss, after which others have filled the same positions
				truncations++
				log = slices.Repeat([]int64{unknown}, len(log))
			case 23: // a late record
				written.add(truncations, message.Position(len(log)), runOf(now, 1))
				log = append(log, now, 1)
			default:
				now += rapid.Int64Range(0, 30).Draw(t, "later")
				sent := rapid.SliceOfN(rapid.Int64Range(now-lag, now), 1, 8).Draw(t, "timestamps")
				written.add(truncations, message.Position(len(log)), runOf(sent...))
				log = append(log, sent...)
			}
		}
		from := message.Position(rapid.IntRange(0, len(log)).Draw(t, "from"))
		ms := rapid.Int64Range(1900, now+1).Draw(t, "ms")
		unreadable := message.Position(rapid.IntRange(0, 4*len(log)).Draw(t, "unreadable"))
		minStep := message.Position(rapid.IntRange(1, 10).Draw(t, "step"))
		to, _ := written.get(truncations).skipEarlier(from, ms, minStep, func(at message.Position) (int64, bool) { return log[at], at != unreadable })
		for _, skipped := range log[from:to] {
			require.Less(t, skipped, ms)
		}
	})
}

func TestSkipEarlierNeedsFewProbes(t *testing.T) {
	const records, minStep, lag = 1_000_000, 100, 20
	log := make([]int64, records)
	for i := range log {
		log[i] = int64(10_000 + i - i%2*lag)
	}
	var written latestWrites
	log[1001] = 1 // a late record affects only its own send
	for first := 0; first < records; first += minStep {
		written.add(0, message.Position(first), runOf(log[first:first+minStep]...))
	}
	for _, wanted := range []int64{0, 50, 5000, records / 2, records - 2} {
		probes := 0
		to, _ := written.get(0).skipEarlier(0, log[wanted], minStep, func(at message.Position) (int64, bool) {
			probes++
			return log[at], true
		})
		require.LessOrEqual(t, wanted-int64(to), int64(minStep+2*lag))
		require.LessOrEqual(t, probes, 20)
	}
}
