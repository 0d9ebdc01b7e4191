package assess

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file protects records that the source has lost, and of which the target may have the only copy. It tells the
// operator about them, and makes sure that no message advises deleting the topic without saving them first. assessTopic
// (topics.go) calls it.

// checkStart adds a problem if a mirror keeps records from before the source's log start offset, because the source has
// lost them or may have. New records are still copied, so the problem does not make the topic unsafe.
func (a *assessor) checkStart(p *observe.Partition, v *Topic) {
	// The fact p.LostStart is present if the source reports that it has lost those records. It is absent if the source
	// has deleted them on purpose, and unknown if it cannot be asked. In the first and the last case the mirror keeps
	// them, which is a problem of the kind Kept. observe.SaveCopy is the text that advises saving the copy.
	switch {
	case p.LostStart.Present():
		v.add(Kept, Error, p.Name, "the source has lost its first records, so the target keeps those before offset %d; %s; "+
			"then restore the source's files, or run topics accept-loss against the source, after which the target deletes them", p.Source.Value.Start, observe.SaveCopy)
	case p.LostStart.Reason != nil:
		unknown := a.unknown(p.Name.String(), "the target keeps its first records, because the source does not say whether it has deleted or lost them", p.LostStart)
		unknown.Kind = Kept
		// A command does not retry, so it cannot tell whether a temporary failure will last. It only warns of one.
		if unknown.Temporary && a.Run == nil {
			unknown.Severity = Warning
		}
		v.addProblem(unknown)
	}
}

// MayBeOnlyCopy reports whether the target may have records of the topic that the source has lost. Every problem that
// means this either has the kind Kept, or advises saving the copy.
func (t *Topic) MayBeOnlyCopy() bool {
	return slices.ContainsFunc(t.Problems, func(p Problem) bool { return p.Kind == Kept || strings.Contains(p.Message, observe.SaveCopy) })
}

// protectOnlyCopy adds the advice to save the copy to every message that advises deleting it, if any partition may hold
// the only copy of some records. The remedy for a fault in partition 0 deletes the whole topic, and so would also
// destroy the records that only partition 1 has.
func (t *Topic) protectOnlyCopy() {
	if !t.MayBeOnlyCopy() {
		return
	}
	for i, p := range t.Problems {
		t.Problems[i].Message = observe.Cautious(p.Message) // puts SaveCopy before the advice to delete
	}
}
