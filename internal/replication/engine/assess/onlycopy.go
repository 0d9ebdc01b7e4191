package assess

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file protects records that the source has lost, and of which the target may have the only copy. It tells the
// operator about them, and makes sure that no message advises deleting the topic without saving them first. assessTopic
// (topics.go) calls it.

// checkFirstRecordsLost adds a problem if a mirror keeps records from before the source's log start offset, because the
// source has lost them or may have. New records are still copied, so the problem does not make the topic unsafe.
func (a *assessor) checkFirstRecordsLost(p *observe.Partition, v *Topic) {
	// The source reports that it has lost those records, or has deleted them on purpose, or cannot be asked. In the
	// first and the last case the mirror keeps them.
	switch {
	case p.FirstRecordsLost.Present():
		v.add(FirstRecordsKept, Error, p.Name, "the source has lost its first records, so the target keeps those before offset %d; %s; "+
			"then restore the source's files, or run topics accept-loss against the source, after which the target deletes them", p.SourceBounds.Value.Start, observe.SaveAdvice)
	case p.FirstRecordsLost.Err != nil:
		unknown := a.unknownProblem(p.Name.String(), "the target keeps its first records, because the source does not say whether it has deleted or lost them", p.FirstRecordsLost)
		unknown.Kind = FirstRecordsKept
		// A command does not retry, so it cannot tell whether a temporary failure will last. It only warns of one.
		if unknown.Retriable && a.Run == nil {
			unknown.Severity = Warning
		}
		v.addProblem(unknown)
	}
}

// MayBeOnlyCopy reports whether the target may have records of the topic that the source has lost. Every problem that
// means this either has the kind FirstRecordsKept, or advises saving the copy.
func (t *Topic) MayBeOnlyCopy() bool {
	return slices.ContainsFunc(t.Problems, func(p Problem) bool {
		return p.Kind == FirstRecordsKept || strings.Contains(p.Message, observe.SaveAdvice)
	})
}

// adviseSavingOnlyCopy adds the advice to save the copy to every message that advises deleting it, if any partition may
// hold the only copy of some records. The remedy for a problem in partition 0 deletes the whole topic, and so would
// also destroy the records that only partition 1 has.
func (t *Topic) adviseSavingOnlyCopy() {
	if !t.MayBeOnlyCopy() {
		return
	}
	for i, p := range t.Problems {
		t.Problems[i].Message = observe.WithSaveAdvice(p.Message)
	}
}
