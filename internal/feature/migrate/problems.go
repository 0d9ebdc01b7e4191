package migrate

import (
	"context"
	"strings"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// evident is the kind of the findings that status makes by itself, so that they end with their cause.
const evident = "evident"

// storeProblems stores the run's errors for status, and withdraws those in its scope that have gone.
// Status shows a stored problem only while its effect lasts, because it may have been repaired since.
func (r *run) storeProblems(ctx context.Context, jobs []*job) error {
	stored, current := r.state().Problems, map[string]state.Problem{}
	for subject := range stored {
		if r.scope.covers(subject) {
			current[subject] = state.Problem{Subject: subject}
		}
	}
	for _, j := range jobs {
		if err := j.outage.Lasting(); err != nil && j.stopped == nil {
			subject := j.source.Partition.String()
			current[subject] = state.Problem{Subject: subject, Message: err.Error(), Temporary: true}
		}
	}
	if r.finishing && !r.options.SkipQuotas { // until finish has got that far
		current[quotaSubject] = state.Problem{Subject: quotaSubject, Message: "finish has not set them; run it again", Temporary: true}
	}
	for key, f := range r.findings.set {
		// The order keeps the choice among several errors stable.
		chosen := current[f.Subject]
		if f.Severity == Error && key.kind != evident && (chosen.Message < f.Message || chosen.Temporary) {
			current[f.Subject] = state.Problem{Subject: f.Subject, Message: f.Message}
		}
	}
	var entries []state.Entry
	for subject, p := range current {
		if p != stored[subject] {
			entries = append(entries, &p)
		}
	}
	return r.log.Append(ctx, entries...)
}

// storeQuotaProblem stores the outcome of setting the last quotas.
func (r *run) storeQuotaProblem(ctx context.Context) error {
	p := state.Problem{Subject: quotaSubject}
	for key, f := range r.findings.set {
		if key.severity == Error && key.subject == quotaSubject {
			p.Message = max(p.Message, f.Message)
		}
	}
	if p.Message == r.state().Problems[quotaSubject].Message {
		return nil
	}
	return r.log.Append(ctx, &p)
}

// covers reports whether the subject of a finding is within the scope.
func (s scope) covers(subject string) bool {
	if group, ok := strings.CutPrefix(subject, groupPrefix); ok {
		return s.group(group)
	}
	topic, _, _ := strings.Cut(subject, "/")
	return subject == aclSubject || subject == quotaSubject || s.topic(cluster.Topic{Name: topic})
}
