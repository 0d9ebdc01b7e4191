package journal

import (
	"fmt"
	"sync/atomic"

	"github.com/google/uuid"
)

// maxMissing limits the missing records that are tracked. One send's worth is
// enough, because the next send starts only after all of them are found.
const maxMissing = maxGroupRecords

// state is the result of applying one generation's records. All gateways that read a
// log reach the same state, so they agree on which candidate is the owner and
// ignore a former owner's records.
type state struct {
	owner    uuid.UUID
	owners   []uuid.UUID // all owners so far, the current one last
	lease    Lease
	released bool
	version  byte   // the highest of any lease
	last     uint64 // the offset of the last valid record, or none

	number    uint64 // of the generation
	complete  bool   // the initial content is complete
	marked    bool   // the generation is authoritative
	successor uint64 // the generation that the seal names, or 0 if the log is not sealed

	// content is nil while the owner writes a generation's initial content, which
	// it already has in memory.
	content   *live
	lastTerms atomic.Pointer[decodedTerms]

	seq     uint64              // the owner's highest sequence number
	missing map[uint64]struct{} // lower ones not seen yet
	lost    uint64              // acknowledged records that are missing
	records int64               // total, valid or not
	bytes   int64               // of their payloads
}

func newState() *state {
	return &state{last: none, content: newLive(), missing: map[uint64]struct{}{}}
}

// apply applies the next record and reports whether it is valid. An invalid
// record is ignored; an error means that the log is corrupt.
func (s *state) apply(offset uint64, r *record) (bool, error) {
	switch {
	case r.kind == kindBegin:
		return s.begin(offset, r), nil
	case r.kind == kindClaim:
		return s.claim(offset, r), nil
	case !s.owns(r.owner) || s.successor != 0:
		return false, nil
	}
	if !s.trackSequence(r) {
		return false, nil
	}
	s.last = offset
	switch r.kind {
	case kindRenew:
		s.lease = r.lease
	case kindRelease:
		s.released = true
	case kindChanges:
		if s.content != nil {
			s.content.apply(r.changes)
		}
	case kindComplete:
		return true, s.completeContent(r)
	case kindSeal:
		s.successor = r.number
	case kindMark:
		s.marked = s.complete
	}
	return true, nil
}

// owns reports whether owner holds the lease, so that its records are valid.
func (s *state) owns(owner uuid.UUID) bool {
	return s.last != none && s.owner == owner && !s.released
}

// begin accepts the record that begins a generation, unless another valid record has come first.
func (s *state) begin(offset uint64, r *record) bool {
	if s.last != none {
		return false
	}
	s.number = r.number
	if r.previous == 0 {
		s.complete, s.marked = true, true // the first generation begins empty
	}
	s.own(offset, r)
	return true
}

// claim accepts a claim whose writer saw the last valid record. Otherwise a
// live owner or another candidate wrote first.
func (s *state) claim(offset uint64, r *record) bool {
	if s.successor != 0 || s.last == none || r.after != s.last {
		return false
	}
	s.own(offset, r)
	return true
}

// own makes the writer of a begin or a claim the owner.
func (s *state) own(offset uint64, r *record) {
	s.owner = r.owner
	s.lease = r.lease
	s.released = false
	s.last = offset
	s.owners = append(s.owners, r.owner)
	s.version = max(s.version, r.lease.version)
	s.seq = r.seq
	clear(s.missing) // they were never acknowledged
}

// trackSequence tracks the owner's sequence numbers, and reports whether the record is new and not a duplicate.
//
// If record 7 follows record 4, then 5 and 6 are missing. That is no loss yet, because the owner may resend
// them. But once a record says that all up to 6 were acknowledged, those that are still missing are lost.
func (s *state) trackSequence(r *record) bool {
	if r.seq <= s.seq {
		if _, missed := s.missing[r.seq]; !missed {
			return false // a duplicate
		}
		delete(s.missing, r.seq)
	} else {
		for seq := s.seq + 1; seq < r.seq; seq++ {
			if len(s.missing) == maxMissing {
				s.lost += r.seq - seq
				break
			}
			s.missing[seq] = struct{}{}
		}
		s.seq = r.seq
	}
	for seq := range s.missing {
		if seq <= r.acked {
			delete(s.missing, seq)
			s.lost++
		}
	}
	return true
}

// completeContent verifies a generation's initial content.
func (s *state) completeContent(r *record) error {
	s.complete = true
	if s.content == nil {
		return nil
	}
	if n := uint64(s.content.pairs.Len()); n != r.pairs {
		return fmt.Errorf("generation %d starts with %d pairs, expected %d", s.number, n, r.pairs)
	}
	if sum(s.content.pairs) != r.sum {
		return fmt.Errorf("generation %d: checksum mismatch in its initial content", s.number)
	}
	return nil
}
