package journal

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"
)

// graceKey is the key under which the owner stores its terms.
const graceKey = "grace"

// terms is what an owner promises its standbys, so that they can take over before its lease has run out.
// The owner acts only for a short time, the grace, after each record that it knows to be stored. So if
// the owner has been silent for a grace and seems dead, a standby may claim the lease.
type terms struct {
	Owner uuid.UUID `json:"owner"`
	// Grace is 0 if the owner promises nothing.
	Grace time.Duration `json:"grace_ns"`
	// Connections are the addresses of some of the owner's connections to Iggy. If the server no longer
	// lists any of them, a standby takes the owner for disconnected.
	Connections []string `json:"connections,omitempty"`
	// SlowWrite is how long the owner's writes take, while they are slow.
	SlowWrite time.Duration `json:"slow_write_ns,omitempty"`
}

// terms returns the stored terms. ok is false unless they are the current owner's, and this version
// can read them.
func (s *state) terms() (t terms, ok bool) {
	value, _ := s.content.Get(graceKey)
	last := s.lastTerms.Load()
	if last == nil || last.stored != string(value) {
		last = &decodedTerms{stored: string(value)}
		last.readable = json.Unmarshal(value, &last.terms) == nil
		s.lastTerms.Store(last)
	}
	return last.terms, last.readable && last.terms.Owner == s.owner
}

// decodedTerms saves each commit from decoding the terms twice.
type decodedTerms struct {
	stored   string
	terms    terms
	readable bool
}

// SlowWrite returns how long the owner's writes to a journal take, or 0 unless they have recently been
// slow. It needs Options.StoreSlowWrites, and also works on a copy of the content.
func SlowWrite(view View) time.Duration {
	var t terms
	value, _ := view.Get(graceKey)
	if !bytes.Contains(value, []byte("slow_write_ns")) || json.Unmarshal(value, &t) != nil { // the search saves most commits the decoding
		return 0
	}
	return max(t.SlowWrite, 0)
}

// wantedTerms returns the terms that the owner should have now. The grace grows while writes are slow.
func (h *holder) wantedTerms() terms {
	now := time.Now()
	t := terms{Owner: h.id, Grace: h.pace.Grace(now, h.opts.Grace, h.opts.LeaseTime)}
	if h.opts.StoreSlowWrites {
		t.SlowWrite = h.pace.slowWrite(now)
	}
	if t.Grace > 0 && h.stream.caps.Peers != nil && h.opts.Mode != Controller {
		t.Connections = h.stream.caps.Peers.Locals()
	}
	return t
}

// propose returns an entry that stores the wanted terms, or nil if the log's terms are still good. They are
// good if they have the wanted durations, and one of the connections that they name is still open.
//
// A shorter grace applies to the owner at once, because a standby may read it before the write returns.
func (h *holder) propose(l *topicLog) []*entry {
	wanted := h.wantedTerms()
	if wanted.Grace > 0 {
		h.held.Proposing(wanted.Grace)
	} else if !h.opts.StoreSlowWrites || (wanted.SlowWrite == 0 && SlowWrite(l.state.content) == 0) {
		return nil // there is no grace to promise, and no slow write to report or to withdraw
	}
	t, ok := l.state.terms()
	sameDurations := t.Grace == wanted.Grace && t.SlowWrite == wanted.SlowWrite
	namesOpenConnection := len(wanted.Connections) == 0 || containsAny(wanted.Connections, t.Connections)
	if ok && t.Owner == h.id && sameDurations && namesOpenConnection {
		return nil
	}
	value, _ := json.Marshal(wanted) // all fields encode
	return []*entry{newEntry(record{kind: kindChanges, changes: appendChanges(nil, []Change{{graceKey, value}})})}
}

// useStoredGrace lets the owner use the grace that the log has. It is called after a successful write,
// when standbys are sure to see that grace too.
func (h *holder) useStoredGrace(l *topicLog) {
	if h.opts.Grace == 0 {
		return
	}
	if t, ok := l.state.terms(); ok && t.Grace > 0 {
		h.held.Stored(t.Grace)
	}
}

func containsAny(list, others []string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return slices.Contains(others, s) })
}
