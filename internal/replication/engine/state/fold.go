package state

import (
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file rebuilds the State from the records of the state topic. For each record, fold decides whether it is valid,
// and then calls the apply method of each of its entries.

// position is a place in the state topic, with the generation that is in effect there.
type position struct{ offset, generation int64 }

// admits reports whether a record of the given generation is valid at p, and not void. A Claim is valid if it is alone
// in its record and begins the next generation, to which admits then advances p. Any other record must belong to the
// generation in effect. So if two runs claim the same generation, the first one wins.
func (p *position) admits(generation int64, entries []Entry) bool {
	if len(entries) == 1 && generation == p.generation+1 {
		if _, ok := entries[0].(*Claim); ok {
			p.generation = generation
			return true
		}
	}
	return generation == p.generation && !slices.ContainsFunc(entries, func(e Entry) bool { _, ok := e.(*Claim); return ok })
}

// errMissing says that an entry depends on an earlier one that was not read.
var errMissing = errors.New("is missing")

// fold applies the record at an offset of the state topic, unless it is void. missed says that the records directly
// before it were not read, as happens when old records have been deleted.
func (s *State) fold(offset int64, value []byte, missed bool) error {
	generation, entries, err := decode(value)
	if err != nil {
		return err
	}
	s.hasGap = s.hasGap || missed // unlike missed, it stays set for the later records, until a snapshot fills the gap
	at := position{offset, s.claimed.generation}
	isSnapshot := beginsWith[*snapshot](entries)
	if isSnapshot && missed { // it stands in for the missed records, including their claims
		at.generation = max(at.generation, generation)
	}
	if err := s.checkClaimNotMissed(at, generation, entries); err != nil {
		return err
	}
	size := int64(len(value))
	s.growth += size                        // decides when the next snapshot is due
	valid := at.admits(generation, entries) // for a claim, this advances at
	switch {
	case !valid:
		return nil
	case isSnapshot:
		return s.foldSnapshot(at, entries, size, missed)
	}
	return s.apply(at, entries)
}

// checkClaimNotMissed fails if a record shows that an unread record may have been a claim.
//
// Say that generation 3 is in effect, and that the next record belongs to run 4, whose claim has not been read. That
// has two possible causes:
//
//   - The claim was among deleted records. The state then cannot be rebuilt, which is an error. This is assumed if any
//     records were missed, or if no claim at all has been read.
//   - The target has lost the end of the state topic, and the claim with it. Run 4 wrote once more before the offset
//     showed it the loss. That record is merely void.
func (s *State) checkClaimNotMissed(at position, generation int64, entries []Entry) error {
	skipsGeneration := generation > at.generation+1
	beginsWithoutClaim := generation > at.generation && len(entries) > 0 && !beginsWith[*Claim](entries)
	mayHaveMissedClaim := s.hasGap || !s.Started()
	if (skipsGeneration || beginsWithoutClaim) && mayHaveMissedClaim {
		return fmt.Errorf("the beginning of run %d %w", generation, errMissing)
	}
	return nil
}

// foldSnapshot handles a valid record with a snapshot. It replaces the state only if the records before it were missed,
// because the state otherwise already has what the snapshot holds.
func (s *State) foldSnapshot(at position, entries []Entry, size int64, missed bool) (err error) {
	if missed {
		err = s.apply(at, entries)
	}
	s.lastSnapshot.offset, s.lastSnapshot.size = at.offset, size
	s.growth = 0
	return err
}

func beginsWith[E Entry](entries []Entry) (ok bool) {
	if len(entries) > 0 {
		_, ok = entries[0].(E)
	}
	return ok
}

func (s *State) apply(at position, entries []Entry) error {
	for _, e := range entries {
		if err := e.apply(s, at); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) update(name cluster.Partition, change func(*Partition)) error {
	p := s.Partition(name)
	if p == nil {
		return fmt.Errorf("the beginning of %s %w", name, errMissing)
	}
	change(p)
	return nil
}

func (s *State) updateTopic(name string, change func(*Topic)) error {
	t := s.Topics[name]
	if t == nil {
		return fmt.Errorf("the beginning of %s %w", name, errMissing)
	}
	change(t)
	return nil
}

func (e *Claim) apply(s *State, at position) error {
	s.Claim, s.claimed = *e, at
	return nil
}

func (e *Adopt) apply(s *State, _ position) error {
	if s.Topics == nil {
		s.Topics = map[string]*Topic{}
	}
	s.Topics[e.Topic] = &Topic{SourceID: e.SourceID, TargetID: e.TargetID, Partitions: map[int32]*Partition{}}
	return nil
}

func (e *Begin) apply(s *State, _ position) error {
	return s.updateTopic(e.Partition.Topic, func(t *Topic) {
		t.Partitions[e.Partition.Index] = &Partition{
			SourcePosition: e.SourcePosition, TargetEnd: e.TargetEnd, ProducerID: e.ProducerID,
			BeganAtMs: e.UnixMs, KeysKnownAtMs: e.UnixMs, EverFinished: t.Finished,
		}
	})
}

func (e *Finish) apply(s *State, _ position) error {
	return s.updateTopic(e.Topic, func(t *Topic) {
		t.Finished, t.FullyFinished = e.Finished, e.FullyFinished
		for _, p := range t.Partitions {
			p.EverFinished = p.EverFinished || e.Finished
			if e.Finished && s.Claim.SameOffsets {
				// The copy ends at ConfirmedEnd, because later records come from producers. The entry does not
				// have the mirror's log start offset, so 0 stands for it.
				p.SetMirrorBounds(0, p.ConfirmedEnd)
			}
		}
	})
}

func (e *Stop) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { p.StopReason = e.Reason })
}

func (e *KeyStatus) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { p.KeysKnownAtMs, p.HasStaleKeys = e.KnownAtMs, false })
}

func (e *Stale) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { p.HasStaleKeys = true })
}

func (e *Problem) apply(s *State, _ position) error {
	if s.Problems == nil {
		s.Problems = map[string]Problem{}
	}
	s.Problems[e.Subject] = *e
	if e.Message == "" {
		delete(s.Problems, e.Subject)
	}
	return nil
}

func (e *Intent) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) { p.PendingBatches = append(p.PendingBatches, e.Batch) })
}

func (e *Copied) apply(s *State, at position) error {
	return s.update(e.Partition, func(p *Partition) {
		for _, span := range e.spans() {
			p.offsets.add(span, at)
			p.TargetEnd, p.RecordCount = span.Target+span.Count, p.RecordCount+span.Count
			p.LastSourceOffset, p.LastRecordHash = span.Source+span.Count-1, e.Batch.LastRecordHash
			// A pending batch can reach the target after the source has deleted its records, and a Skip has counted
			// them as lost. They are copied after all, so take the overlap back.
			gone := p.lastDeleted
			p.DeletedBeforeCopy -= max(0, min(span.Source+span.Count, gone.Offset+gone.Count)-max(span.Source, gone.Offset))
		}
		p.SourcePosition, p.PendingBatches = max(p.SourcePosition, e.Batch.NextPosition), nil
	})
}

func (e *Skip) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) {
		if e.Deleted && e.NextPosition > p.SourcePosition {
			p.lastDeleted = OffsetRange{p.SourcePosition, e.NextPosition - p.SourcePosition}
			p.DeletedBeforeCopy += p.lastDeleted.Count
		}
		p.SourcePosition = max(p.SourcePosition, e.NextPosition)
	})
}

// apply keeps track of the offsets that may be on the target because a run has committed them. An offset is possible from
// just before its commit is sent, and confirmed once the target has accepted it.
func (e *Commit) apply(s *State, _ position) error {
	return s.update(e.Partition, func(p *Partition) {
		c := p.commitsOf(e.Group)
		c.possible = slices.DeleteFunc(c.possible, func(o int64) bool { return o == e.Offset })
		if !e.Confirmed {
			c.addPossible(e.Offset)
			return
		}
		// A power failure on the target can undo this commit. The previous offset must then still count as copied.
		if s.Claim.SameOffsets && 0 <= c.confirmed && c.confirmed < e.Offset {
			c.addPossible(c.confirmed)
		}
		c.confirmed, c.highest = e.Offset, max(c.highest, e.Offset)
	})
}
