package partition

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
)

// quiesceGrace is how long Quiesce waits beyond the request timeout.
const quiesceGrace = 2 * time.Second

// sendGate keeps a partition's sends apart from the deletion of its topic. Requests name
// the topic, so a late send would reach a new topic of the same name.
type sendGate struct {
	// attempt is held by the writer during an attempt, and by Quiesce until release.
	attempt mutex

	mu       sync.Mutex
	inFlight bool // the server may still execute a send
	deleters int  // calls of Quiesce that did not get attempt, and block sends instead
}

// beginSend returns false if the topic is being deleted.
func (g *sendGate) beginSend() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.deleters > 0 {
		return false
	}
	g.inFlight = true
	return true
}

// endSend records that the server has finished with the send.
func (g *sendGate) endSend() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.inFlight = false
}

// addDeleters changes their number, and reports whether no send is in flight.
func (g *sendGate) addDeleters(n int) (idle bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.deleters += n
	return !g.inFlight
}

// Quiesce implements catalog.Partitions. A writer that takes too long is not waited for,
// but cannot send until release. If the server may still execute one of its requests,
// Quiesce returns backend.ErrUnavailable.
func (l *Logs) Quiesce(ctx context.Context, topic uuid.UUID) (release func(), err error) {
	t := (*l.topics.Load())[topic]
	if t == nil {
		return nil, backend.ErrUnknownTopic
	}
	ctx, cancel := context.WithTimeout(ctx, l.env.cfg.RequestTimeout+quiesceGrace)
	defer cancel()
	var locked, blocked []*sendGate
	release = func() {
		for _, g := range locked {
			g.attempt.unlock()
		}
		for _, g := range blocked {
			g.addDeleters(-1)
		}
	}
	for _, p := range t.Partitions {
		g := p.writer.gate
		if g.attempt.lock(ctx) == nil {
			locked = append(locked, g)
			continue
		}
		blocked = append(blocked, g)
		if !g.addDeleters(1) {
			release()
			return nil, fmt.Errorf("%w: topic %s cannot be deleted while a send to partition %d is in flight", backend.ErrUnavailable, t.Info.Name, p.index)
		}
	}
	return release, nil
}
