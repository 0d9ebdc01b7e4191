package journal

import "time"

// This file decides what the loop does next. It does no I/O, so that scripts in testdata/next can check its choices.

const (
	// growth is how many times larger than its content a log may grow, beyond Options.FloorBytes and
	// Options.FloorRecords, before it is compacted.
	growth = 4
	// slowPostponement is how many times larger the log may grow while writes are slow, because
	// commits take turns with the writes of a compaction.
	slowPostponement = 4
)

// action is one step of the loop.
type action int

const (
	endRound         action = iota
	doCommit                // write the queued commits, if there are any
	doRenew                 // write a renewal, along with the queued commits
	doRenewAlone            // write a renewal, while commits have to wait
	doRepair                // reread a short log, and start a compaction to replace it
	doResend                // finish the write that has waited for a repair
	doCompact               // start a compaction
	doCopy                  // make its next write to the new generation
	doSeal                  // seal the old generation, and switch to the new one
	doCommitWithMark        // write the new generation's mark, along with the queued commits
	doMark                  // write the mark if it is still missing, and end the compaction
	doCollect               // delete a discarded generation
)

// turn is how far a round has come. A round first writes one group of commits, and then does one chore if
// any is due, so that neither starves the other. Only a renewal can be followed by a second chore, a deletion.
type turn int

const (
	commitsTurn turn = iota
	choreTurn        // a repair, a compaction, a renewal, or the deletion of a generation
	collectTurn      // after a renewal, a deletion may still follow
	noTurn
)

// stage is how far a compaction has come.
type stage int

const (
	notCompacting stage = iota
	copying             // the new generation gets a snapshot of the content
	catchingUp          // it gets what has changed since the snapshot, so commits have to wait
	copied              // it has everything, and the old generation needs its seal
	sealed              // it is the current generation, and needs its mark
)

// size measures a log, or the content. For the content, each pair counts as one record.
type size struct{ records, bytes int64 }

// progress is the state of a round, which begins with the zero value.
type progress struct {
	turn   turn
	last   action // the previous action
	failed bool   // it returned an error
}

// situation is everything that next depends on, besides the time.
type situation struct {
	progress
	stopping   bool // the journal is closed or lost
	slow       bool // writes are slow
	unfinished bool // a write has found the log short, and has no outcome yet
	renewal    renewal

	short    bool // the server has lost the end of the log
	obsolete bool // the log should be replaced before the next commit
	damaged  bool // the log is misread, or has an accepted loss

	log, content, floor size
	compactAfter        time.Time // postpones a compaction after a failure
	preparing           bool      // the next generation is being created
	stage               stage
	serving             bool // commits continue during the compaction

	garbage      bool      // there is a generation to delete
	collectAfter time.Time // postpones that after a failure
}

// next returns the loop's next action, and the turn that follows it. A compaction or a repair runs to
// its end within the turn that has started it. testdata/next has the resulting sequences.
func next(s situation, now time.Time) (action, turn) {
	switch {
	case s.stage != notCompacting:
		return nextInCompaction(s, now), s.turn
	case s.unfinished && s.short:
		return doRepair, s.turn
	case s.unfinished:
		return doResend, s.turn
	// An obsolete log is replaced before the round's commits, and not after them.
	case s.turn == commitsTurn && s.obsolete && !s.short && !s.stopping && s.compactionDue(now):
		return doCompact, commitsTurn
	case s.turn == commitsTurn:
		return doCommit, choreTurn
	case s.turn == choreTurn && !s.stopping:
		return nextChore(s, now)
	case s.turn == collectTurn && s.slow && !s.failed && s.collectionDue(now):
		// While writes are slow, a renewal can be due in every round, and no deletion would ever get a turn.
		return doCollect, noTurn
	}
	return endRound, noTurn
}

// nextChore returns the most urgent chore.
func nextChore(s situation, now time.Time) (action, turn) {
	switch {
	case s.short:
		return doRepair, noTurn
	case s.compactionDue(now):
		return doCompact, noTurn
	case s.renewal.due(now):
		return doRenew, collectTurn
	case s.collectionDue(now):
		return doCollect, noTurn
	}
	return endRound, noTurn
}

// nextInCompaction returns the next action while a compaction runs. Between two writes of the compaction, it
// allows at most one other write: of commits, or of a renewal. Until the seal, that write goes to the old
// generation, which standbys still follow.
func nextInCompaction(s situation, now time.Time) action {
	renew := s.renewal.dueInCompaction(now)
	switch {
	case s.stage == sealed && s.last == doSeal && s.serving:
		return doCommitWithMark
	case s.stage == sealed:
		return doMark
	case s.stage == copied:
		return doSeal
	case s.last != doCopy:
		return doCopy
	case s.stage == copying && s.serving && renew:
		return doRenew
	case s.stage == copying && s.serving:
		return doCommit
	case s.stage == catchingUp && s.slow && s.renewal.outlastsSeal(now):
		return doCopy // commits are waiting for the seal, so do not delay it with a slow renewal
	case renew:
		return doRenewAlone
	}
	return doCopy
}

// compactionDue reports whether the log has to be replaced, or is much larger than its content.
func (s situation) compactionDue(now time.Time) bool {
	switch {
	case now.Before(s.compactAfter):
		return false
	case s.damaged || s.obsolete:
		return true
	case s.preparing:
		return false
	}
	factor := int64(1)
	if s.slow {
		factor = slowPostponement
	}
	tooManyBytes := s.log.bytes/factor > s.floor.bytes+growth*s.content.bytes
	tooManyRecords := s.log.records/factor > s.floor.records+growth*s.content.records
	return tooManyBytes || tooManyRecords
}

func (s situation) collectionDue(now time.Time) bool { return s.garbage && now.After(s.collectAfter) }
