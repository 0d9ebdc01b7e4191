package journal

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// graceKey holds the terms of an owner with Options.Grace. They are in the content because release
// 0.3.0 ignores unknown keys, and would refuse a longer lease record.
const graceKey = "grace"

// terms is an owner's promise to act only within a grace after its last confirmed record. A standby
// may claim the lease once the owner has been silent for that long.
type terms struct {
	Owner uuid.UUID     `json:"owner"`
	Grace time.Duration `json:"grace_ns"`
	// Connections are some of the owner's, as the server lists them.
	Connections []string `json:"connections,omitempty"`
}

// terms returns those of the current owner. ok is false if it has none that this version can read.
func (s *state) terms() (t terms, ok bool) {
	value, _ := s.content.Get(graceKey)
	ok = json.Unmarshal(value, &t) == nil && t.Owner == s.owner && t.Grace > 0
	return t, ok
}

// newTerms returns a record with this owner's terms, if a log lacks them or if all the connections
// that they name are closed.
func (j *Journal) newTerms(l *topicLog) []*entry {
	if j.opts.Grace == 0 {
		return nil
	}
	var locals []string
	if j.caps.Peers != nil && j.opts.Deployment == nil {
		locals = j.caps.Peers.Locals()
	}
	stored, ok := l.state.terms()
	if ok && stored.Owner == j.id && (len(locals) == 0 || containsAny(locals, stored.Connections)) {
		return nil
	}
	value, _ := json.Marshal(terms{j.id, j.opts.Grace, locals}) // all fields encode
	return []*entry{newEntry(record{kind: kindChanges, changes: appendChanges(nil, []Change{{graceKey, value}})})}
}

func containsAny(list, others []string) bool {
	return slices.ContainsFunc(list, func(s string) bool { return slices.Contains(others, s) })
}

// silence is what a standby knows of the owner since it has read the owner's last record.
type silence struct {
	// length counts only while the standby can poll, because the owner cannot write otherwise.
	length time.Duration
	// outage is true after a failed poll. The owner may be reconnecting then.
	outage bool
	// gone is true if the owner seems dead. verdict is the check for that, while one runs.
	gone    bool
	verdict chan bool
}

// vacant reports whether a standby may claim the lease. Only the lengths of the silence matter for
// safety. Whether the owner seems dead only decides whether a takeover is worth its cost.
func (j *Journal) vacant(ctx context.Context, s *state, quiet *silence) bool {
	if s.last == none || s.released || j.opts.Predecessors.Has(s.owner) {
		return true
	}
	t, ok := s.terms()
	switch {
	case !ok:
		return quiet.length >= j.expiry(s.lease)
	case quiet.length < t.Grace:
		return false
	case quiet.verdict == nil && !quiet.gone:
		verdict, address, outage := make(chan bool, 1), s.lease.PeerAddress, quiet.outage
		quiet.verdict = verdict
		go func() {
			ctx, cancel := context.WithTimeout(ctx, t.Grace)
			defer cancel()
			if j.opts.Deployment != nil && address != "" {
				verdict <- j.opts.Deployment.Gone(ctx, t.Owner, address)
			} else {
				verdict <- !outage && departed(ctx, j.caps.Peers, t.Connections)
			}
		}()
	}
	return quiet.gone || quiet.length >= lease.Usable(j.expiry(s.lease))
}
