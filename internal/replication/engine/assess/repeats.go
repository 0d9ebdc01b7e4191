package assess

import (
	"fmt"
	"slices"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file refuses a switch after which a share group would run finished jobs again. That happens where only its start
// offsets are copied: from or to Kafka or an older gateway, and with translated offsets.

// checkRepeats adds a problem for each stopped share group that has finished records of a topic beyond its start offsets.
func (a *assessor) checkRepeats(topic *observe.Topic, verdict *Topic) {
	for _, group := range a.readersOf[topic.Name] {
		if group.Share == nil || group.ActiveOnTarget() || a.activeOnSource[group.Name] {
			continue
		}
		if why := a.whyRepeats(group, func(name string) bool { return name == topic.Name }); why != "" {
			problem := newProblem(Repeats, silent, topic.Name, "the share group %s %s", group.Name, why)
			problem.Accepted = a.acceptsRepeats()
			verdict.addProblem(problem)
		}
	}
}

func (a *assessor) acceptsRepeats() bool {
	return slices.Contains(a.Options.AcceptedKinds, string(Repeats))
}

// judgeRepeats is for a share group whose offsets are safe otherwise.
func (a *assessor) judgeRepeats(group *observe.Group, verdict *Group) {
	switch why := a.whyRepeats(group, func(string) bool { return true }); {
	case why == "":
	case a.acceptsRepeats():
		verdict.Detail = "share group: the jobs that it has finished beyond its start offsets run again"
	default:
		verdict.markUnsafe("incomplete", "it "+why)
	}
}

// whyRepeats describes the finished jobs of some topics that would run again, or returns "". It omits the topics that are
// finished, for which the operator has decided already.
func (a *assessor) whyRepeats(group *observe.Group, covers func(topic string) bool) string {
	const advice = "beyond its start offsets, which would run again; let its workers finish the oldest jobs, or use --accept repeats"
	var jobs int64
	for _, o := range group.Offsets {
		switch {
		case o.Repeats == 0, !covers(o.Partition.Topic), a.Snapshot.Topic(o.Partition.Topic).Finished():
		case o.Repeats == observe.UnknownRepeats:
			return "may have finished jobs " + advice
		default:
			jobs += o.Repeats
		}
	}
	if jobs == 0 {
		return ""
	}
	return fmt.Sprintf("has finished %d jobs %s", jobs, advice)
}
