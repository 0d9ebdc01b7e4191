package embedded_test

import (
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/tier"
)

// TestSizeLimitIsDurable is TestDurability with a size limit, which shortens the logs while they are written, read and compacted.
func TestSizeLimitIsDurable(t *testing.T) {
	t.Parallel()
	testDurability(t, *firstSeed, tier.Seeds(*seedCount/4), underSizeLimit)
}

func underSizeLimit(m *machine) { m.limited = true }

// exposeToLimit changes a topic's configs so that the limit does not protect it, unless it is a mirror.
func (l *durableLog) exposeToLimit(configs map[string]string) {
	l.limited = !l.mirrored
	configs["retention.ms"] = "86400000"
	if l.compacted {
		configs["cleanup.policy"] = "compact,delete"
	}
}

// applyLimits enforces limits that are mostly below the store's size, so that segments are split.
func (m *machine) applyLimits(rng *rand.Rand) {
	for range 2 {
		for range rng.IntN(200) {
			runtime.Gosched()
		}
		limit := max(m.segmentBytes/3, 20_000) * (2 + rng.Int64N(6)) / 4
		m.note("size limit of %d", limit)
		m.store.ApplyLimit(limit)
	}
}

// limitMayDelete reports whether the limit explains a missing record. It leaves the newest, but those can be lost if they are not synced.
func (l *durableLog) limitMayDelete(offset int64, bounds backend.Bounds) bool {
	keepsNewest := bounds.Start < bounds.End || l.flushEvery != 1 || l.shortened
	return l.limited && offset < bounds.Start && keepsNewest
}
