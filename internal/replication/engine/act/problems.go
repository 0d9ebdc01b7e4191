package act

import (
	"context"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file stores a run's problems, so that the status and promote commands can show them. The state has at most one
// for each subject, which is a topic, a partition, a group or a kind of setting. An entry without a message clears it.

// problemEntries returns the entries that make the stored problems equal to the run's present ones.
func (r recorder) problemEntries(snapshot *observe.Snapshot, verdict *assess.Verdict) (entries []state.Entry) {
	for subject, problem := range r.wantedProblems(snapshot, verdict) {
		if problem != snapshot.State.Problems[subject] {
			entries = append(entries, &problem)
		}
	}
	return entries
}

// wantedProblems returns the problems that the state should have, by subject. Each stored problem in the run's scope
// starts as cleared, and the later steps put back those that still apply.
func (r recorder) wantedProblems(snapshot *observe.Snapshot, verdict *assess.Verdict) map[string]state.Problem {
	wanted := map[string]state.Problem{}
	for subject := range snapshot.State.Problems {
		if r.inScope(subject) {
			wanted[subject] = state.Problem{Subject: subject}
		}
	}
	// The finish command sets some quotas only in its last step, in which storeQuotaProblem replaces this problem. If
	// the command is killed before that, the problem stays, and tells the operator that those quotas are missing.
	if r.env.kind.is(finishing) && !r.env.pair.Options.SkipQuotas {
		const message = "finish has not set them; run it again"
		wanted[assess.QuotaSubject] = state.Problem{Subject: assess.QuotaSubject, Message: message, Retrying: true}
	}
	for _, p := range verdict.Problems {
		if isWorthStoring(p) {
			wanted[p.Subject] = state.Problem{Subject: p.Subject, Message: p.Message, Retrying: p.Retriable}
		}
	}
	for _, finding := range r.env.findings.Sorted() { // sorted, so that of a subject's errors the same one always wins
		if finding.Severity == assess.Error {
			wanted[finding.Subject] = state.Problem{Subject: finding.Subject, Message: finding.Message}
		}
	}
	return wanted
}

// inScope reports whether a subject is among the topics, groups and settings that this run copies.
func (r recorder) inScope(subject string) bool {
	if group, ok := strings.CutPrefix(subject, observe.GroupSubjectPrefix); ok {
		return r.env.scope.CoversGroup(group)
	}
	general := []string{
		assess.ACLSubject, assess.QuotaSubject, assess.UserSubject,
		assess.ConfigSubject, assess.GroupsSubject, assess.TopicsSubject,
	}
	topic, _, _ := strings.Cut(subject, "/") // a partition's subject is topic/index
	return slices.Contains(general, subject) || r.env.scope.CoversTopic(cluster.Topic{Name: topic})
}

// isWorthStoring reports whether only a run can know of a problem: it has stopped a partition, or has been unable to read
// a fact for a while. Any command can observe the other problems, and a stored one would outlive its cause.
func isWorthStoring(p assess.Problem) bool {
	retriedForAWhile := p.Retriable && p.Severity != "" // a retriable problem has no severity while it is new
	lasting := p.Severity == assess.Error || retriedForAWhile
	return p.Kind == assess.Stopped || (p.Kind == assess.Unknown && lasting)
}

// storeQuotaProblem stores the run's error about quotas. If the run has none, it clears the stored one.
func (r recorder) storeQuotaProblem(ctx context.Context) error {
	problem := state.Problem{Subject: assess.QuotaSubject}
	for _, finding := range r.env.findings.Sorted() {
		if finding.Severity == assess.Error && finding.Subject == assess.QuotaSubject {
			problem.Message = finding.Message
		}
	}
	if problem.Message == r.env.pair.State().Problems[assess.QuotaSubject].Message {
		return nil
	}
	return r.env.pair.StateLog.Append(ctx, &problem)
}
