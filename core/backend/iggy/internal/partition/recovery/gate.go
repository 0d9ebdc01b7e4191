package recovery

import (
	"sync"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
)

// This file has the lock between a partition's writer and the deletion of its topic.

// Gate keeps a partition from sending while its topic is being deleted. Requests to Iggy name the topic, so a late send
// would reach a new topic of the same name.
//
// A deletion (partition.Logs.Quiesce) normally just locks Attempt, and so waits for the writer. But the writer can hold
// that lock for long, while it finds out what became of a send. The deletion then calls AddDeleters instead. That
// blocks further sends, and reports whether the server has finished with the last one. Only then may the deletion
// proceed.
type Gate struct {
	// Attempt is held by the writer while it plans and makes one send, and by a deletion until that has finished.
	Attempt part.Mutex

	mu       sync.Mutex
	inFlight bool // the server may still execute a send
	deleters int  // deletions that did not get Attempt, and block sends instead
}

// beginSend records that a send is in flight. If the topic is being deleted, it returns false, and the Sender must not
// send.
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

// AddDeleters adds n to the number of deletions that block sends. A deletion passes 1 when it begins, and -1 when it
// ends. The result is true if no send is in flight.
func (g *Gate) AddDeleters(n int) (idle bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deleters += n
	return !g.inFlight
}
