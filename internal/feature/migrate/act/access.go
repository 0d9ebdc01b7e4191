package act

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// settingsEvery is the number of intervals between comparisons of configs, ACLs and quotas.
const settingsEvery = 5

// settingsDue reports whether it is time to compare the ACLs and quotas of a replica again.
func (r *Run) settingsDue() bool {
	return r.pair.Same() && time.Since(r.settingsAt) >= settingsEvery*r.Interval
}

// copyAccess copies the quotas and then the ACLs, which can take permissions from the run. It repeats what has failed.
func (r *Run) copyAccess(ctx context.Context, s *observe.Snapshot, caughtUp bool) error {
	if s.Same && !r.Finishing && len(s.State.Topics) > 0 && !r.pair.Unfinished(s.Target) {
		return nil // the target is on its own, and a source that has come back is out of date
	}
	if caughtUp && !r.Finishing && !r.quotasCopied {
		if err := r.addQuotas(ctx, s); err != nil {
			return err
		}
	}
	// With Follow, some consumers may switch long before all topics have caught up.
	if r.aclsCopied && r.caughtUp == caughtUp || !caughtUp && !r.Follow {
		return nil
	}
	acls, err := r.Observer.ACLs(ctx, r.scope)
	if err != nil {
		return err
	}
	assess.ReportACLs(acls, s.Same, &r.Findings)
	added, err := r.Target.AddACLs(ctx, acls.Value.Missing, &r.Findings)
	r.acls, r.aclsCopied = r.acls+added, !r.Findings.Failed(assess.ACLSubject)
	return err
}

// addQuotas sets the quotas that the target lacks. While a topic is unfinished, it leaves out those
// that would throttle the copy.
func (r *Run) addQuotas(ctx context.Context, s *observe.Snapshot) error {
	quotas, err := r.Observer.Quotas(ctx)
	if err != nil {
		return err
	}
	assess.ReportQuotas(quotas, &r.Findings)
	missing := quotas.Value.Missing
	if r.pair.Unfinished(s.Source) {
		missing = slices.DeleteFunc(missing, func(q kadm.AlterClientQuotaEntry) bool { return r.Target.LimitsCopy(q.Entity) })
	}
	if left := len(quotas.Value.Missing) - len(missing); left > 0 {
		r.Findings.Add(assess.Warning, assess.QuotaSubject, "%d could throttle the migration, so finish sets them once every topic is finished", left)
	}
	added, err := r.Target.AlterQuotas(ctx, r.pair.Target.Admin.AlterClientQuotas, missing, &r.Findings)
	r.quotas, r.quotasCopied = r.quotas+added, !r.Findings.Failed(assess.QuotaSubject)
	return err
}

// SetLastQuotas sets the quotas that finish leaves to the end, and stores the outcome.
func (r *Run) SetLastQuotas(ctx context.Context) error {
	if err := r.addQuotas(ctx, r.Snapshot); err != nil {
		return err
	}
	if r.pair.Same() { // so that promote does not set them again
		if err := r.storeSource(ctx, r.Snapshot); err != nil {
			return err
		}
	}
	p := state.Problem{Subject: assess.QuotaSubject}
	for _, f := range r.Findings.Sorted() {
		if f.Severity == assess.Error && f.Subject == assess.QuotaSubject {
			p.Message = f.Message
		}
	}
	if p.Message == r.pair.State().Problems[assess.QuotaSubject].Message {
		return nil
	}
	return r.pair.Log.Append(ctx, &p)
}
