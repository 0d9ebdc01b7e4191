package member

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// Follower is what a member needs of a *journal.Follower.
type Follower interface {
	Holder() (id uuid.UUID, peerAddress string, replaced <-chan struct{})
	Owner(within time.Duration) (journal.Lease, bool)
	Lag() time.Duration
	Scan(prefix string) (iter.Seq2[string, []byte], time.Time)
}

// controller is a holder of the journal that has a peer address.
type controller struct {
	id      uuid.UUID // see protocol.Header
	address string
	// live ends when it has a successor, and ends the calls to it.
	live    context.Context
	replace context.CancelFunc
}

// locator knows which gateway is the controller.
type locator struct {
	follower Follower
	maxLag   time.Duration

	mu       sync.Mutex
	latest   *controller
	promoted bool
}

// current returns the controller, or nil if the journal's holder is none.
func (l *locator) current() *controller {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.latest
}

// following reports whether the gateway has recently read the journal from Iggy, or owns it.
func (l *locator) following() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.follower.Owner(l.maxLag)
	return ok || l.promoted
}

func (l *locator) run(ctx context.Context) {
	for {
		id, address, replaced := l.follower.Holder()
		l.set(id, address, false)
		select {
		case <-replaced:
		case <-ctx.Done():
			return
		}
	}
}

// promote makes the gateway its own controller for good.
func (l *locator) promote(incarnation uuid.UUID, address string) { l.set(incarnation, address, true) }

func (l *locator) set(id uuid.UUID, address string, promoted bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.promoted || l.latest != nil && l.latest.id == id {
		return
	}
	if l.latest != nil {
		l.latest.replace()
	}
	l.latest, l.promoted = nil, promoted
	if address != "" {
		l.latest = &controller{id: id, address: address}
		l.latest.live, l.latest.replace = context.WithCancel(context.Background())
	}
}
