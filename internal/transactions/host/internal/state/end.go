package state

import (
	"time"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// End handles EndTxn: it moves an ongoing transaction to PrepareCommit or PrepareAbort. If the code
// is None, [State.NextProducer] of the returned state is the producer's ID and epoch for its next
// transaction.
func (s *State) End(env Env, r transaction.EndRequest) (*State, transaction.Code) {
	prepared, complete := transaction.PrepareAbort, transaction.CompleteAbort
	if r.Commit {
		prepared, complete = transaction.PrepareCommit, transaction.CompleteCommit
	}
	// Detect a retry of a request that has already completed. With transaction version 2
	// (BumpEpoch), ending a transaction bumps the epoch, so the retry has the epoch from before the
	// bump (s.Previous). With older versions, the retry has the current epoch.
	retry := s.isComplete() && !r.BumpEpoch && r.Producer == s.Producer ||
		s.isComplete() && r.BumpEpoch && s.bumped() && r.Producer == s.Previous
	switch code := s.Check(r.Producer); {
	case retry && s.Phase == complete:
		return s, transaction.None
	case retry:
		return s, transaction.InvalidTxnState
	case code != transaction.None:
		return s, code
	case s.Phase == transaction.Ongoing:
		return s.prepare(env, prepared, r.BumpEpoch), transaction.None
	case r.BumpEpoch && !r.Commit:
		// The producer cannot know whether a failed write began the transaction, so it may
		// abort one that never began. The argument true bumps the epoch, which fences that write.
		return s.begin(env.Now).prepare(env, prepared, true), transaction.None
	}
	return s, transaction.InvalidTxnState
}

// prepare moves an ongoing transaction to phase, which is PrepareCommit or PrepareAbort. If
// bumpEpoch is true, it also increments the producer epoch.
func (s *State) prepare(env Env, phase transaction.State, bumpEpoch bool) *State {
	next := s.updated(env.Now) // a copy, with a new update time
	next.Phase = phase
	if bumpEpoch {
		next.Previous = s.Producer
		next.Producer.Epoch++
		if s.NeedsProducerID() { // the epochs of this producer ID are exhausted
			next.NextProducerID = env.NewProducerID
		}
	}
	return next
}

// NextProducer returns the producer ID and epoch that apply once the transaction is complete.
func (s *State) NextProducer() transaction.Producer {
	if s.NextProducerID >= 0 {
		return transaction.Producer{ID: s.NextProducerID}
	}
	return s.Producer
}

// Marker describes the control batch that commits or aborts a transaction in each of its partitions.
type Marker struct {
	Producer transaction.Producer
	Commit   bool
	// Bumped reports that the marker's epoch is higher than that of the transaction's records.
	Bumped bool
}

// Marker returns the marker of a prepared transaction.
func (s *State) Marker() Marker {
	return Marker{Producer: s.Producer, Commit: s.Phase == transaction.PrepareCommit, Bumped: s.bumped()}
}

// WithRemainingPartitions returns the prepared state in which only the given partitions, a sorted
// subset, still need a marker.
func (s *State) WithRemainingPartitions(partitions []transaction.Partition) *State {
	next := *s
	next.Partitions = partitions
	return &next
}

// Complete ends a prepared transaction whose markers and offsets have been written.
func (s *State) Complete(now time.Time) *State {
	next := s.updated(now)
	next.Phase = transaction.CompleteAbort
	if s.Phase == transaction.PrepareCommit {
		next.Phase = transaction.CompleteCommit
	}
	next.Producer, next.NextProducerID = s.NextProducer(), -1
	next.Partitions, next.Groups = nil, nil
	return next
}

// OrphanMarker examines a transaction that is open in a partition. If the coordinator would
// never end that transaction, it is an "orphan", and OrphanMarker returns the marker to write and
// true. Orphans arise when the store has lost a marker or the coordinator's state, as it can in a
// power failure. s may be nil.
func (s *State) OrphanMarker(p transaction.Producer, partition transaction.Partition) (Marker, bool) {
	if s.Open() && s.Has(partition) && (p == s.Producer || p == s.Previous) {
		return Marker{}, false
	}
	// An orphan is aborted, unless it is known to be the transaction that last committed. Only
	// transaction version 2 can prove that, because each transaction has its own epoch.
	if s != nil && s.Phase == transaction.CompleteCommit && p == s.Previous {
		p.Epoch++ // as in the lost marker, which shows the partition that this one is no later transaction's
		return Marker{Producer: p, Commit: true, Bumped: true}, true
	}
	return Marker{Producer: p}, true
}

func (s *State) isComplete() bool {
	return s != nil && (s.Phase == transaction.CompleteCommit || s.Phase == transaction.CompleteAbort)
}

// bumped reports whether the epoch was incremented after the latest transaction began.
func (s *State) bumped() bool { return s.Previous != transaction.NoProducer() }
