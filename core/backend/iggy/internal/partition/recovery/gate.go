package recovery

import (
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
)

// Gate keeps a partition's sends apart from the deletion of its topic. Requests name
// the topic, so a late send would reach a new topic of the same name.
//
// A deletion (partition.Logs.Quiesce) normally waits for Attempt. If the writer holds that for too long,
// the deletion calls AddDeleters instead, which blocks further sends. It may then proceed only if no
// send is in flight.
type Gate struct {
	// Attempt is held by the writer during an attempt, and by a deletion until it has finished.
	Attempt part.Mutex

	mu       sync.Mutex
	inFlight bool // the server may still execute a send
	deleters int  // deletions that did not get Attempt, and block sends instead
}

// beginSend returns false if the topic is being deleted.
func (g *Gate) beginSend() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.deleters > 0 {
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

// AddDeleters adds n to the number of deletions that block sends, and reports whether no send is in flight.
func (g *Gate) AddDeleters(n int) (idle bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deleters += n
	return !g.inFlight
}
