package txn

import "github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"

// savedState is what an Index knows about its checkpoint in the journal, and what the next save therefore has to do.
// Each method whose name begins with "note" takes one event in the life of the checkpoint. Index.mu guards it.
//
// The journal has the aborted transactions as entries beside the checkpoint. The index lists those that it has added or
// removed since the last save, and a save normally takes that list and writes only those changes.
type savedState struct {
	hasCheckpoint bool  // the journal has a checkpoint, or may have one because a save was attempted
	active        bool  // the journal certainly has the partition as active
	appliedEnd    int64 // the offset before which the checkpoint has applied the log
	truncating    bool  // a truncation is being accepted, and the index still has the lost records

	mustWrite          bool // the next save must write the checkpoint even if appliedEnd has not changed
	mustCompareAborted bool // it must compare all aborted transactions with the journal's, and not rely on the list
	mustEmptyFirst     bool // it must first replace the journal's checkpoint with an empty one
}

// needsSave reports whether a save has work even if no aborted transaction was added or removed.
func (s *savedState) needsSave(indexAppliedEnd int64) bool {
	return s.mustWrite || s.mustCompareAborted || s.appliedEnd != indexAppliedEnd
}

func (s *savedState) noteCheckpointFound() { s.hasCheckpoint = true }

// noteLoaded makes the first save compare all aborted transactions, because the index's may differ from the journal's.
func (s *savedState) noteLoaded(loaded metastore.TransactionCheckpoint) {
	*s = savedState{hasCheckpoint: true, active: loaded.Active, appliedEnd: loaded.AppliedEnd, mustCompareAborted: true}
}

// noteStartedOver follows emptying the index to apply the whole log again. The journal may still describe the old index.
func (s *savedState) noteStartedOver() {
	*s = savedState{hasCheckpoint: true, mustWrite: true, mustCompareAborted: true, mustEmptyFirst: true}
}

// noteActivating precedes the save that activates the partition, which may store a checkpoint even if it fails.
func (s *savedState) noteActivating() { s.hasCheckpoint, s.mustWrite = true, true }

// noteDeactivated makes the next transactional send activate the partition again, even before the next save.
func (s *savedState) noteDeactivated() { s.active, s.mustWrite = false, true }

func (s *savedState) noteProducersExpired() { s.mustWrite = true }

func (s *savedState) noteTruncating() { s.truncating = true }

func (s *savedState) noteSaveBegun() { s.mustWrite = false }

// noteSaveFailed makes the next save compare all aborted transactions, because the failed one took the list of changes.
func (s *savedState) noteSaveFailed() { s.mustCompareAborted = true }

func (s *savedState) noteSaved(saved metastore.TransactionCheckpoint) {
	s.active, s.appliedEnd = saved.Active, saved.AppliedEnd
	s.mustCompareAborted, s.mustEmptyFirst = false, false
}
