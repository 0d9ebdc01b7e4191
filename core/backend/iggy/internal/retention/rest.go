package retention

import (
	"math/rand/v2"
	"time"
)

const (
	// restsPerRetention is how many of the longest rests fit into retention.ms.
	restsPerRetention = 100
	maxRest           = 2 * time.Hour
)

// rest is a period in which a log's start does not follow retention.ms. Each move of a start takes
// several polls, and for each of them a restarted Iggy server scans the active segment. Without
// rests, a log with steady writes would need a move in every round.
//
// The times are in ms since the epoch. The zero value has ended.
type rest struct{ from, until int64 }

// newRest returns a rest that begins now. Its length is random, because the partitions of a topic
// begin to expire together, and would otherwise always move in the same round.
func newRest(now, retentionMs int64) rest {
	longest := min(retentionMs/restsPerRetention, maxRest.Milliseconds())
	length := longest - rand.Int64N(longest/2+1) // #nosec G404 -- it only spreads the load
	return rest{from: now, until: now + length}
}

// lasts reports whether the rest includes a time. It ends if the clock is set back.
func (r rest) lasts(now int64) bool { return r.from <= now && now < r.until }
