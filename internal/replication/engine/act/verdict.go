package act

import (
	"cmp"
	"math"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// verdictOn returns the verdict on a snapshot, together with what only this run knows.
func (r *Run) verdictOn(snapshot, earlier *observe.Snapshot) *assess.Verdict {
	// A fact may be unknown for this long before that is an error. A Timeout of zero is no limit.
	unknownTimeout := cmp.Or(r.pair.Options.Timeout, math.MaxInt64)
	if r.kind.is(following) {
		unknownTimeout = assess.MaxLag
	}
	run := &assess.Run{
		Purpose: r.Purpose, RemovesCommits: r.RemovesCommits,
		Findings: r.Findings.Sorted(), Differences: r.settings.differences, SettingsComparedAt: r.settingsAsOf,
		UnknownTimeout: unknownTimeout, CommitMark: r.commits.PendingMark(), QuietRule: r.QuietRule,
	}
	return assess.Assess(assess.Input{
		Snapshot: snapshot, EarlierSnapshot: earlier, PreviousVerdict: r.Verdict, Options: r.pair.Options, Run: run,
	})
}

// publish reports the verdict's new findings, and makes it the run's latest.
func (r *Run) publish(snapshot *observe.Snapshot, verdict *assess.Verdict) {
	for _, finding := range verdict.NewFindings(r.Verdict) {
		if r.OnFinding != nil {
			r.OnFinding(finding)
		}
	}
	r.Snapshot, r.Verdict = snapshot, verdict
	r.Progress.Verdict.Store(verdict)
}

// reportEqualKeys follows up on the warning that a partition's keys have yet to be compared.
func (r *Run) reportEqualKeys(partition cluster.Partition) {
	if r.OnResolved != nil {
		r.OnResolved(partition.String() + ": the keys of both sides have been compared, and are equal")
	}
}
