package node

import "sync"

// writesUpToDeletion is the earliest position in the metadata log at which a topic can be deleted. A login, the
// creation of a stream and the creation of the topic have to come first.
const writesUpToDeletion = 4

// history recognizes a server that has never deleted a topic, so that no files of one can be left.
//
// The number of a session is the position of its login in the metadata log, which survives restarts. Suppose that the
// pool's sessions have the numbers 2, 3 and 4. Only one write came before them, which is too few for a deletion, and
// none came between them. So nothing had been deleted by the last of those logins.
type history struct {
	mu                      sync.Mutex
	logins, lowest, highest uint64 // the count of the pool's sessions, and the range of their numbers
	// blank is the value of logins when the numbers last proved that nothing had been deleted, or 0.
	blank uint64
}

// add records the session number of a login.
func (h *history) add(session uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.logins == 0 || session < h.lowest {
		h.lowest = session
	}
	h.highest = max(h.highest, session)
	h.logins++
	noDeletionBefore := 0 < h.lowest && h.lowest <= writesUpToDeletion
	noWriteBetween := h.highest-h.lowest+1 == h.logins
	if noDeletionBefore && noWriteBetween {
		h.blank = h.logins
	}
}

// KnowsAllDeletions reports whether the running process of server 0.9 has itself committed every deletion of a topic,
// so that no restart has interrupted the removal of files. false means unknown. The proof has two parts: at one of the
// pool's logins nothing had been deleted yet, and the same process has responded ever since.
//
// SameServerSince takes a connection's number, from the counter Options.LastConnection. Each login's connection
// raises that counter by one, so the count of logins in blank serves as such a number. That holds only for a pool that
// does not share the counter with other pools.
func (p *Pool) KnowsAllDeletions() bool {
	p.history.mu.Lock()
	defer p.history.mu.Unlock()
	return p.history.blank > 0 && p.SameServerSince(p.history.blank)
}
