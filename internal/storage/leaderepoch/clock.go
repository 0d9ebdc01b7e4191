// Package leaderepoch holds what backends and handlers share about leader epochs
// (KIP-101, KIP-320): how a backend chooses a new one, and what handlers assume
// of a backend that has none.
package leaderepoch

import (
	"context"
	"math"
	"time"

	"github.com/iggykafka/gateway/internal/util/backoff"
)

// origin is 2025-01-01T00:00:00Z in Unix seconds. Stored epochs count from it, so
// it must never change.
const origin = 1_735_689_600

// lastTick is where epochs stop following the clock, in 2092. It leaves room to
// count on after a start with a clock that was absurdly wrong.
const lastTick = math.MaxInt32 - 1<<24

// Next returns the epoch that follows previous: the seconds since 2025, or
// previous+1 if that is higher.
//
// A counter would not do. A restored copy does not know which epochs were served
// after it was taken, and would use them again. The clock is not restored.
func Next(previous int32, now time.Time) int32 {
	tick := min(now.Unix()-origin, lastTick)
	return int32(min(max(int64(previous)+1, tick), math.MaxInt32)) // #nosec G115 -- capped at MaxInt32
}

// Outlast waits, for at most a second, until the clock has passed an epoch. A
// gateway that stops in the second in which it started calls it, so that a copy
// restored right afterwards gets a higher epoch.
func Outlast(ctx context.Context, epoch int32, now time.Time) {
	wait := time.Unix(origin+int64(epoch)+1, 0).Sub(now)
	if wait > 0 && wait <= time.Second {
		_ = backoff.Sleep(ctx, wait)
	}
}
