package watchdog

import (
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
)

var _ problem.StartLister = (*watchdog)(nil)

var unaudited = problem.Cause{
	Kind: problem.UnauditedStart, Message: "is not yet known to have all its first records", Remedy: "wait, or if that lasts, " + seeLogs,
}

// StartProblems implements problem.StartLister.
//
// The order of its questions matters. An audit stores a loss, and then counts as done. If it ran after the
// losses were listed and before the unaudited starts were, its partition would be in neither list.
func (w *watchdog) StartProblems() []problem.Problem {
	var found []finding
	if auditor, ok := backend.As[problem.StartAuditor](w.store); ok {
		partitions := auditor.UnauditedStarts()
		if slices.Contains(partitions, problem.AllPartitions) {
			return []problem.Problem{{Cause: unaudited, Gateway: w.gateways.self}}
		}
		for _, p := range partitions {
			found = append(found, finding{Cause: unaudited, subject: subject{partition: p}})
		}
	}
	conditions, _ := w.conditions.list()
	for _, f := range conditions {
		if f.Kind == problem.LostRecords {
			found = append(found, f)
		}
	}
	return w.present(found)
}
