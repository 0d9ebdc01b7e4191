package assess

import (
	"errors"
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file checks one partition: whether its copy has the right records, whether it can go on, and how far it has come.
// Each check adds its problems to the verdict on the partition's topic.

const (
	stoppedPrefix = "stopped: "
	staleKeys     = "the source has removed tombstones before they were copied, or has lost copied records, " +
		"so the target may keep keys or values that the source no longer has"
)

// checkContents reports what runs have stored about a partition's records. Runs compare the records of both sides in the
// background, and leave the results as notes in the topic's state.
func (a *assessor) checkContents(name cluster.Partition, copied *state.Partition, verdict *Topic) {
	// Purged offsets are no loss: an application, such as Kafka Streams, deleted them after all groups had read them.
	if lost := copied.DeletedBeforeCopy - verdict.stored.PurgedCount(name.Index); lost > 0 {
		verdict.DeletedBeforeCopy += lost
		verdict.addFor(name, Notice, Warning, "the source deleted %d offsets before they were copied", lost)
	}
	a.checkStale(name, copied, verdict)
	a.checkComparisonFailure(name, verdict)
}

// noRunWillCompare reports whether it is too late to compare a topic's records: it is finished, or the source is lost.
func (a *assessor) noRunWillCompare(verdict *Topic) bool {
	return verdict.Finished || a.Snapshot.TargetOnly
}

// checkStale adds a problem if a copy's records or keys differ from the source's, or may differ. A finished topic cannot
// be copied again, so its problems are only warnings.
func (a *assessor) checkStale(name cluster.Partition, copied *state.Partition, verdict *Topic) {
	mismatch := verdict.stored.Notes[state.MismatchNote(name.Index)]
	mayHaveMissedTombstone := copied.KeysUnknown()
	switch {
	case mismatch != "" && verdict.Finished:
		verdict.addFor(name, Notice, Warning, "%s", mismatch)
	case mismatch != "":
		remedy := observe.SaveAndRecopyAdvice
		if observe.OnlyTargetLacks(mismatch) { // the copy has nothing that the source lacks, so it need not be saved
			remedy = observe.RecopyAdvice
		}
		verdict.addFor(name, Stale, Error, "%s; %s", mismatch, remedy)
		verdict.recordsDiffer = true
	case copied.HasStaleKeys && verdict.Finished:
		verdict.addFor(name, Stale, Warning, "%s; correct those keys on the target, and use --accept stale", staleKeys)
	case copied.HasStaleKeys:
		verdict.addFor(name, Stale, Error, "%s; %s", staleKeys, observe.SaveAndRecopyAdvice)
	case mayHaveMissedTombstone && a.noRunWillCompare(verdict):
		verdict.addFor(name, Stale, Warning,
			"the source compacted offsets before they were copied, so the target may keep keys that the source has deleted")
	case mayHaveMissedTombstone:
		verdict.addFor(name, Unknown, Warning,
			"the source has compacted offsets before they were copied, and a run has yet to compare the keys of both sides")
	}
}

// checkComparisonFailure adds a problem if a run has failed to compare a partition's records.
func (a *assessor) checkComparisonFailure(name cluster.Partition, verdict *Topic) {
	failure := verdict.stored.Notes[state.ComparisonErrorNote(name.Index)]
	if failure == "" {
		return
	}
	if a.noRunWillCompare(verdict) || slices.Contains(a.Options.AcceptedKinds, string(Stale)) {
		verdict.addFor(name, Notice, Warning, "its records could not be compared with the source's: %s", failure)
	} else {
		verdict.addFor(name, Unknown, Error, "its records cannot be compared: %s; a following run keeps trying; "+
			"if the source is damaged, %s, or finish with --accept stale; only if the target is, %s",
			failure, observe.SaveAdvice, observe.RecopyAdvice)
	}
}

// checkStopCause adds a problem if a partition cannot be copied any further, or if that is unknown. The cause may be a
// lost tail, or records that another producer has written to the copy.
func (a *assessor) checkStopCause(partition *observe.Partition, verdict *Topic) {
	copied := partition.Stored()
	subject := partition.Name.String()
	stoppedForGood := copied != nil && copied.StopReason != "" // a run has found a cause, and stored it
	switch {
	case stoppedForGood: // an earlier release may have stored advice to delete the copy without saving it
		verdict.addFor(partition.Name, Stopped, Error, stoppedPrefix+"%s", observe.WithSaveAdvice(copied.StopReason))
	case !partition.SourceBounds.Known():
		verdict.addProblem(a.readFailure(subject, "its offsets cannot be listed", partition.SourceBounds.Certainty))
	case !partition.TargetBounds.Known():
		verdict.addProblem(a.readFailure(subject, "its offsets cannot be listed", partition.TargetBounds.Certainty))
	case copied == nil: // it has not begun, and so cannot have stopped
	case partition.StopCause.Err != nil: // the search for a cause has failed
		verdict.addProblem(a.readFailure(subject, "", partition.StopCause.Certainty))
	case !partition.StopCause.Known():
		verdict.addFor(partition.Name, Unknown, silent, "it has yet to be checked for truncation")
	case partition.StopCause.Present():
		a.addStopCause(partition, verdict)
	}
	if !stoppedForGood && !partition.StopCause.Present() {
		a.repeatLastRunError(partition, verdict)
	}
}

// addStopCause adds the problem for a partition's stop cause. Records that another producer has written to the target
// are harmless if the topic was copied completely before them, and is finished or being finished.
func (a *assessor) addStopCause(partition *observe.Partition, verdict *Topic) {
	afterCompleteCopy := errors.Is(partition.StopCause.Value, observe.ErrForeignRecords) && partition.Topic.ReachedSourceEnd()
	switch {
	case afterCompleteCopy && partition.Topic.Finished():
		return // its producers are meant to write there
	case afterCompleteCopy && a.run.Purpose == Finish:
		verdict.addFor(partition.Name, Notice, Warning, "%v, after the last copied record", partition.StopCause.Value)
	default:
		verdict.addFor(partition.Name, Stopped, Error, stoppedPrefix+"%v", partition.StopCause.Value)
	}
}

// repeatLastRunError adds the error that the last run has stored for a partition, if records are left to copy. A command
// does not try to copy, so it has no other explanation for that.
func (a *assessor) repeatLastRunError(partition *observe.Partition, verdict *Topic) {
	lastRunError, lastRunFailed := a.lastRunProblem(partition.Name.String())
	copied := partition.Stored()
	recordsLeft := copied != nil && copied.SourcePosition < partition.SourceBounds.Value.LastStable
	if !lastRunFailed || !recordsLeft {
		return
	}
	kind := Stopped
	if lastRunError.Retrying {
		kind = Retrying
	}
	verdict.addFor(partition.Name, kind, silent, "%s", describeRunProblem(lastRunError))
}

// checkPosition compares how far a partition is copied with the source's log.
func (a *assessor) checkPosition(partition *observe.Partition, verdict *Topic) {
	if !partition.SourceBounds.Present() {
		return
	}
	if partition.Topic.Promoted() {
		checkDiverged(partition, verdict)
		return
	}
	a.checkMirrorStart(partition, verdict)
	sourceEnd := partition.SourceBounds.Value.End
	sourceEndHasMoved := a.EarlierSnapshot != nil && sourceEndIn(a.EarlierSnapshot, partition.Name) != sourceEnd
	if sourceEndHasMoved {
		verdict.addFor(partition.Name, ProducersActive, silent, "the source is still receiving records; stop its producers")
	}
	a.checkRecordsLeft(partition, verdict)
}

// checkDiverged adds a problem if the source of a promoted mirror has records that were never copied.
func checkDiverged(partition *observe.Partition, verdict *Topic) {
	name, source := partition.Name, partition.SourceBounds.Value
	var position int64 // the next source offset to copy
	if partition.Stored() != nil {
		position = partition.Stored().SourcePosition
	}
	if source.End > position {
		verdict.addFor(name, Diverged, Error,
			"the source has received records that the promoted topic lacks: offsets %d to %d of partition %d",
			position, source.End-1, name.Index)
	}
}

// checkMirrorStart adds a problem if a mirror has deleted its first records, although the source still has them all.
func (a *assessor) checkMirrorStart(partition *observe.Partition, verdict *Topic) {
	source, target := partition.SourceBounds.Value, partition.TargetBounds.Value
	isMirror := a.Snapshot.SameOffsets && partition.Stored() != nil
	startsWithinSourceLog := source.Start < target.Start && target.Start <= source.End
	if isMirror && startsWithinSourceLog {
		verdict.addFor(partition.Name, Notice, Warning,
			"the target has deleted the offsets %d to %d, which the source has; trim them there, or %s",
			source.Start, target.Start-1, observe.RecopyAdvice)
	}
}

// checkRecordsLeft adds a problem if the copy has not reached the source's log end. An open transaction becomes a finding
// once a run has copied up to it, and waits. That is an error if the run is about to end.
func (a *assessor) checkRecordsLeft(partition *observe.Partition, verdict *Topic) {
	name, source := partition.Name, partition.SourceBounds.Value
	runAwaitsIdleProducers := a.run.QuietRule != nil // it finishes a topic once that has had no records for a while
	runCopiesRestLater := a.run.Purpose == Follow || runAwaitsIdleProducers
	switch {
	case partition.WaitsForTransaction && runCopiesRestLater:
		verdict.addFor(name, TransactionOpen, Warning, "%s", OpenTransactionMessage(source))
	case partition.WaitsForTransaction:
		verdict.addFor(name, TransactionOpen, Error, "%s", OpenTransactionMessage(source))
	case partition.HasOpenTransaction():
		verdict.addFor(name, TransactionOpen, silent, "%s", OpenTransactionMessage(source))
	case !partition.ReachedSourceEnd():
		verdict.addFor(name, RecordsBehind, silent, "the source is still receiving records, or a run has yet to copy them")
	}
}

// sourceEndIn returns a partition's log end offset on the source, or 0 if the snapshot does not have the partition yet.
func sourceEndIn(snapshot *observe.Snapshot, name cluster.Partition) int64 {
	if partition := snapshot.Partition(name); partition != nil {
		return partition.SourceBounds.Value.End
	}
	return 0
}

// OpenTransactionMessage describes a partition in which a transaction is open.
func OpenTransactionMessage(source cluster.Bounds) string {
	return fmt.Sprintf("a transaction is open on the source, so the %d offsets from %d on cannot be read until it ends",
		source.End-source.LastStable, source.LastStable)
}
