package assess

import (
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file refuses a switch after which a share group would run finished jobs again, or lose track of failed ones. That
// happens where only its start offsets are copied: from or to Kafka or an older gateway, and with translated offsets.
// Open letters also stay behind if their dead-letter topic is not selected.

// jobRisk is one way in which a switch can harm the jobs of a share group.
type jobRisk struct {
	kind Kind
	// count returns the number of jobs at risk in a partition, or observe.UnknownJobs.
	count func(observe.Offset) int64
	// counted is the refusal, with a verb for the number. uncounted replaces it if the number is unknown.
	counted, uncounted string
	remedy             string
	// accepted describes the group once the operator has accepted the risk.
	accepted string
}

var jobRisks = []jobRisk{{
	kind:      Repeats,
	count:     func(o observe.Offset) int64 { return o.Repeats },
	counted:   "has finished %d jobs beyond its start offsets, which would run again",
	uncounted: "may have finished jobs beyond its start offsets, which would run again",
	remedy:    "let its workers finish the oldest jobs",
	accepted:  "the jobs that it has finished beyond its start offsets run again",
}, {
	kind:      OpenLetters,
	count:     func(o observe.Offset) int64 { return o.LettersLeftBehind },
	counted:   "has %d open dead letters, whose jobs the target could not list or retry",
	uncounted: "may have open dead letters, whose jobs the target could not list or retry",
	remedy:    "run groups retry or groups drop on the source, copy their dead-letter topic with the same offsets",
	accepted:  "its dead letters are not open on the target",
}}

// checkJobs adds a problem for each risk to the jobs that a stopped share group has in a topic.
func (a *assessor) checkJobs(topic *observe.Topic, verdict *Topic) {
	for _, group := range a.groupsByTopic[topic.Name] {
		if group.Share == nil || group.ActiveOnTarget() || a.activeOnSource[group.Name] {
			continue
		}
		for _, risk := range jobRisks {
			if why := a.whyAtRisk(risk, group, func(name string) bool { return name == topic.Name }); why != "" {
				problem := newProblem(risk.kind, silent, topic.Name, "the share group %s %s", group.Name, why)
				problem.Accepted = a.acceptsRisk(risk)
				verdict.addProblem(problem)
			}
		}
	}
}

func (a *assessor) acceptsRisk(risk jobRisk) bool {
	return slices.Contains(a.Options.AcceptedKinds, string(risk.kind))
}

// judgeJobs is for a share group whose offsets are safe otherwise.
func (a *assessor) judgeJobs(group *observe.Group, verdict *Group) {
	var refusals, accepted []string
	for _, risk := range jobRisks {
		switch why := a.whyAtRisk(risk, group, func(string) bool { return true }); {
		case why == "":
		case a.acceptsRisk(risk):
			accepted = append(accepted, risk.accepted)
		default:
			refusals = append(refusals, "it "+why)
		}
	}
	switch {
	case len(refusals) > 0:
		verdict.markUnsafe("incomplete", strings.Join(refusals, "; "))
	case len(accepted) > 0:
		verdict.Detail = "share group: " + strings.Join(accepted, ", and ")
	}
}

// whyAtRisk describes the jobs of some topics that a risk concerns, or returns "". It omits the topics that are finished,
// for which the operator has decided already.
func (a *assessor) whyAtRisk(risk jobRisk, group *observe.Group, covers func(topic string) bool) string {
	advice := fmt.Sprintf("; %s, or use --accept %s", risk.remedy, risk.kind)
	var jobs int64
	for _, o := range group.Offsets {
		switch n := risk.count(o); {
		case n == 0, !covers(o.Partition.Topic), a.Snapshot.Topic(o.Partition.Topic).Finished():
		case n == observe.UnknownJobs:
			return risk.uncounted + advice
		default:
			jobs += n
		}
	}
	if jobs == 0 {
		return ""
	}
	return fmt.Sprintf(risk.counted, jobs) + advice
}
