package recovery

import (
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
)

// Gate keeps a partition from sending while its topic is being deleted. Requests to Iggy name the topic, so a late send
// would reach a new topic of the same name.
//
// A deletion normally just takes AttemptLock, and so waits for the writer. But the writer can hold that lock for long,
// while it finds out what became of a send. The deletion then calls BlockSends instead, and may proceed only if the
// server has finished with the last send.
type Gate struct {
	// AttemptLock is held by the writer while it plans and makes one send, and by a deletion until that has finished.
	AttemptLock part.Mutex

	mu            sync.Mutex
	inFlight      bool // the server may still execute a send
	deletionCount int  // deletions that did not get AttemptLock, and block sends instead
}

// beginSend records that a send is in flight, unless a deletion blocks sends.
func (g *Gate) beginSend() (allowed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.deletionCount > 0 {
		return false
	}
	g.inFlight = true
	return true
}

// endSend records that the server has finished with the send.
func (g *Gate) endSend() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight = false
}

// BlockSends prevents further sends until the caller calls UnblockSends. It reports whether no send is in flight.
func (g *Gate) BlockSends() (idle bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deletionCount++
	return !g.inFlight
}

// UnblockSends undoes one call of BlockSends.
func (g *Gate) UnblockSends() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deletionCount--
}
