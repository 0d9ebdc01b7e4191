package share

import (
	"sync"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

// maxDisconnected bounds idleHint.disconnected.
const maxDisconnected = 1000

// idleHint warns of a member that has lost its locks by closing a connection, although it is still running. A crash
// looks the same at first, so the warning waits until the member opens its next session.
type idleHint struct {
	log      *zap.Logger
	warnings rate.Sometimes

	mu sync.Mutex
	// disconnected has the IDs of the members that held locks when their connections closed.
	disconnected map[string]bool
}

func newIdleHint(log *zap.Logger) *idleHint {
	return &idleHint{log: log, warnings: rate.Sometimes{Interval: time.Minute}, disconnected: map[string]bool{}}
}

func (h *idleHint) lostLocks(m Member) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(h.disconnected) >= maxDisconnected { // most of these have crashed, and never return
		clear(h.disconnected)
	}
	h.disconnected[m.ID] = true
}

func (h *idleHint) openedSession(m Member) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.disconnected[m.ID] {
		return
	}
	delete(h.disconnected, m.ID)
	h.warnings.Do(func() {
		h.log.Warn("a running member of a share group has closed its connection while it held records, so they are delivered again; "+
			"with franz-go, set ConnIdleTimeout above the time of the longest job", zap.String("group", m.Group), zap.String("member", m.ID))
	})
}
