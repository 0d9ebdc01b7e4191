package partition

import (
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// transactionWait is how long a transaction may be open before it is reported.
const transactionWait = 3 * time.Second

// goal is how far a run must copy to catch up.
type goal struct {
	// end is the source's log end offset when the run began to catch up. stable is as much of that as can be
	// fetched, and rises as transactions end.
	end, stable int64
	// A transaction has been open at the offset openAt since openSince, which is zero if there is none.
	openAt    int64
	openSince time.Time
}

func (g *goal) aim(end int64) { g.end = end }

func (g *goal) observe(at time.Time, source cluster.Bounds) {
	g.end = min(g.end, source.End)
	g.stable = max(g.stable, min(g.end, source.Stable))
	if source.Stable == source.End {
		g.openSince = time.Time{}
	} else if g.openSince.IsZero() || g.openAt != source.Stable {
		g.openAt, g.openSince = source.Stable, at
	}
}

// heldUp reports whether a position is that of a transaction that stays open.
func (g *goal) heldUp(at time.Time, position int64) bool {
	return !g.openSince.IsZero() && position >= g.openAt && at.Sub(g.openSince) > transactionWait
}
