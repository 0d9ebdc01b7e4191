package embedded

import "github.com/iggykafka/gateway/internal/health/problem"

var _ problem.Limited = (*Store)(nil)

// UnmetLimit implements problem.Limited.
func (r *reporter) UnmetLimit() (_ problem.Cause, unmet bool) {
	reason, unmet := r.of.limitReport.Unmet()
	return problem.Cause{Kind: problem.SizeLimitUnmet, Message: "cannot keep storage.size_limit, because " + reason.Cause, Remedy: reason.Remedy}, unmet
}
