package journal

import (
	"bytes"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"
)

// graceKey holds the owner's terms. They are in the content because release 0.3.0 ignores unknown
// keys, and would refuse a longer lease record.
const graceKey = "grace"

// terms is an owner's promise to act only within a grace after its last confirmed record. A standby
// may claim the lease once the owner has been silent for that long.
type terms struct {
	Owner uuid.UUID `json:"owner"`
	// Grace is 0 if the owner promises nothing.
	Grace time.Duration `json:"grace_ns"`
	// Connections are some of the owner's, as the server lists them.
	Connections []string `json:"connections,omitempty"`
	// SlowWrite is how long the owner's writes take, while they are slow.
	SlowWrite time.Duration `json:"slow_write_ns,omitempty"`
}

// terms returns the stored terms. ok is false unless they are the current owner's, and this version
// can read them.
func (s *state) terms() (t terms, ok bool) {
	value, _ := s.content.Get(graceKey)
	ok = json.Unmarshal(value, &t) == nil && t.Owner == s.owner
	return t, ok
}

// SlowWrite returns how long the owner's writes to a journal take, or 0 unless they have recently been
// slow. It needs Options.StoreSlowWrites, and also works on a copy of the content.
func SlowWrite(view View) time.Duration {
	var t terms
	value, _ := view.Get(graceKey)
	if !bytes.Contains(value, []byte("slow_write_ns")) || json.Unmarshal(value, &t) != nil { // each commit asks
		return 0
	}
	return max(t.SlowWrite, 0)
}

// wantedTerms returns the terms that suit the recent writes.
func (h *holder) wantedTerms() terms {
	now := time.Now()
	t := terms{Owner: h.id, Grace: h.pace.Grace(now, h.opts.Grace, h.opts.LeaseTime)}
	if h.opts.StoreSlowWrites {
		t.SlowWrite = h.pace.slowWrite(now)
	}
	if t.Grace > 0 && h.stream.caps.Peers != nil && h.opts.Deployment == nil {
		t.Connections = h.stream.caps.Peers.Locals()
	}
	return t
}

// propose returns a record with the wanted terms, unless a log has them and one of the connections that
// it names is open. A shorter grace applies at once.
func (h *holder) propose(l *topicLog) []*entry {
	wanted := h.wantedTerms()
	if wanted.Grace > 0 {
		h.held.Proposing(wanted.Grace)
	} else if !h.opts.StoreSlowWrites || wanted.SlowWrite == 0 && SlowWrite(l.state.content) == 0 {
		return nil
	}
	t, ok := l.state.terms()
	if ok && t.Owner == h.id && t.Grace == wanted.Grace && t.SlowWrite == wanted.SlowWrite &&
		(len(wanted.Connections) == 0 || containsAny(wanted.Connections, t.Connections)) {
		return nil
	}
	value, _ := json.Marshal(wanted) // all fields encode
	return []*entry{newEntry(record{kind: kindChanges, changes: appendChanges(nil, []Change{{graceKey, value}})})}
}

// useStoredGrace follows a successful write, after which a log's terms are those that standbys see.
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
