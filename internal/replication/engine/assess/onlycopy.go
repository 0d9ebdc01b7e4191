package assess

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file protects records that the source has lost, and of which the target may have the only copy. It tells the
// operator about them, and makes sure that no message advises deleting the topic without saving them first.

// checkFirstRecordsLost adds a problem if a mirror keeps records from before the source's log start offset, because the
// source has lost them or may have. New records are still copied, so the problem does not make the topic unsafe.
func (a *assessor) checkFirstRecordsLost(partition *observe.Partition, verdict *Topic) {
	switch {
	case partition.FirstRecordsLost.Present():
		verdict.addFor(partition.Name, FirstRecordsKept, Error, "the source has lost its first records, "+
			"so the target keeps those before offset %d; %s; then restore the source's files, "+
			"or run topics accept-loss against the source, after which the target deletes them",
			partition.SourceBounds.Value.Start, observe.SaveAdvice)
	case partition.FirstRecordsLost.Err != nil:
		const text = "the target keeps its first records, because the source does not say whether it has deleted or lost them"
		problem := a.readFailure(partition.Name.String(), text, partition.FirstRecordsLost)
		problem.Kind = FirstRecordsKept
		// A command does not retry, so it cannot tell whether a temporary failure will last. It only warns of one.
		if problem.Retriable && a.inCommand() {
			problem.Severity = Warning
		}
		verdict.addProblem(problem)
	}
}

// MayBeOnlyCopy reports whether the target may have records of the topic that the source has lost. Every problem that
// means this either has the kind FirstRecordsKept, or advises saving the copy.
func (v *Topic) MayBeOnlyCopy() bool {
	return slices.ContainsFunc(v.Problems, func(p Problem) bool {
		return p.Kind == FirstRecordsKept || strings.Contains(p.Message, observe.SaveAdvice)
	})
}

// adviseSavingOnlyCopy adds the advice to save the copy to every message that advises deleting it, if any partition may
// hold the only copy of some records. The remedy for a problem in partition 0 deletes the whole topic, and so would
// also destroy the records that only partition 1 has.
func (v *Topic) adviseSavingOnlyCopy() {
	if !v.MayBeOnlyCopy() {
		return
	}
	for i, p := range v.Problems {
		v.Problems[i].Message = observe.WithSaveAdvice(p.Message)
	}
}
