package txn

import "github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"

// savedState is what an Index knows about its checkpoint in the journal, and what the next save therefore has to do.
// Each method whose name begins with "note" takes one event in the life of the checkpoint. Index.mu guards it.
type savedState struct {
	hasCheckpoint bool  // or a journal commit of unknown outcome may have stored one
	active        bool  // the journal certainly has the partition as active
	appliedEnd    int64 // the offset before which the checkpoint has applied the log
	truncating    bool  // the journal may have a truncation already, while the index still describes the longer log

	mustWrite          bool // even if the index has reached no further offset
	mustCompareAborted bool // all aborted transactions, because the index's list of changes does not suffice
	mustEmptyFirst     bool // the journal may still have a checkpoint from before the index started over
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

// noteStartedOver makes the next save replace the whole checkpoint, which still describes the old index.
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

// noteSaveFailed allows for the index's list of changes, which is lost with the failed save.
func (s *savedState) noteSaveFailed() { s.mustCompareAborted = true }

func (s *savedState) noteSaved(saved metastore.TransactionCheckpoint) {
	s.active, s.appliedEnd = saved.Active, saved.AppliedEnd
	s.mustCompareAborted, s.mustEmptyFirst = false, false
}
