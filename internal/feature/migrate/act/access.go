package act

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// settingsEvery is the number of intervals between comparisons of configs, ACLs and quotas.
const settingsEvery = 5

// reconciles reports whether the run reports differences through its settingsSync.
func (r *Run) reconciles() bool { return r.Follow && r.pair.Same() }

// targetIsIndependent reports whether every live mirror has been promoted. A source that has come back is then out of date.
func (r *Run) targetIsIndependent(s *observe.Snapshot) bool {
	promoted := slices.ContainsFunc(slices.Collect(maps.Values(s.State.Topics)), func(t *state.Topic) bool { return t.Applied })
	return s.Same && !r.Finishing && promoted && r.pair.NothingToFollow(s.Target)
}

// mayAdd reports whether a run that only adds may add some ACLs or quotas now.
func (r *Run) mayAdd(ctx context.Context, s *observe.Snapshot, subject string, missing int) (bool, error) {
	if missing == 0 {
		return true, nil
	}
	allowed, err := r.guard.allows(ctx, s)
	if s.State.Notes[state.LostTail] != "" {
		r.Findings.Add(assess.Error, subject, "the target lacks %d of the source's; %s", missing, assess.AwaitsAccept)
	} else if !allowed && err == nil {
		r.Findings.Add(assess.Error, subject, "the target lacks %d of the source's, which wait until its logs can be checked for lost records", missing)
	}
	return allowed, err
}

// copyAccess copies the quotas and then the ACLs, which can take permissions from the run. It repeats what has failed.
func (r *Run) copyAccess(ctx context.Context, s *observe.Snapshot, caughtUp bool) error {
	// With Follow, some consumers may switch long before all topics have caught up.
	if r.pair.Options.Replica != nil || r.targetIsIndependent(s) || !caughtUp && !r.Follow {
		return nil
	}
	if caughtUp != r.caughtUp {
		r.aclsCopied, r.quotasCopied = false, false
	}
	// A replica can be promoted at any time, and a failing topic may keep it from ever catching up.
	if (caughtUp || r.reconciles()) && !r.Finishing && !r.quotasCopied {
		if err := r.addQuotas(ctx, s); err != nil {
			return err
		}
	}
	if r.aclsCopied {
		return nil
	}
	acls, err := r.Observer.ACLs(ctx, r.scope)
	if err != nil {
		return err
	}
	if !acls.Known() || !r.reconciles() {
		assess.ReportACLs(acls, s.Same, &r.Findings)
	}
	if allowed, err := r.mayAdd(ctx, s, assess.ACLSubject, len(acls.Value.Missing)); !allowed {
		r.aclsCopied = false
		return err
	}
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
	if !quotas.Known() || !r.reconciles() {
		assess.ReportQuotas(quotas, &r.Findings)
	}
	missing := quotas.Value.Missing
	if r.pair.Unfinished(s.Source) {
		missing = slices.DeleteFunc(missing, func(q kadm.AlterClientQuotaEntry) bool { return r.Target.LimitsCopy(q.Entity) })
	}
	if left := len(quotas.Value.Missing) - len(missing); left > 0 {
		r.Findings.Add(assess.Warning, assess.QuotaSubject, "%d could throttle the migration, so finish sets them once every topic is finished", left)
	}
	if allowed, err := r.mayAdd(ctx, s, assess.QuotaSubject, len(missing)); !allowed {
		return err
	}
	added, err := r.Target.AlterQuotas(ctx, r.pair.Target.Admin.AlterClientQuotas, missing, &r.Findings)
	r.quotas, r.quotasCopied = r.quotas+added, !r.Findings.Failed(assess.QuotaSubject)
	return err
}

// compareSettings makes the changes that the run may make, and stores what remains different.
func (r *Run) compareSettings(ctx context.Context, s *observe.Snapshot) error {
	independent := r.targetIsIndependent(s)
	settings, err := r.settings.sync(ctx, s, r.reconciles() && !independent)
	if err != nil {
		return err
	}
	if independent && r.pair.Options.Replica != nil {
		r.settings.failures = append(r.settings.failures, assess.Finding{Severity: assess.Error, Subject: assess.TopicsSubject,
			Message: "no live mirror is left beside the promoted topics, so ACLs, quotas and users are not copied; run migrate promote, or create a topic on the source"})
	}
	return r.storeSource(ctx, s, settings.ACLs, settings.Quotas)
}

// SetLastQuotas sets the quotas that finish leaves to the end, and stores the outcome.
func (r *Run) SetLastQuotas(ctx context.Context) error {
	if err := r.addQuotas(ctx, r.Snapshot); err != nil {
		return err
	}
	if r.pair.Same() { // so that promote does not set them again
		if err := r.compareSettings(ctx, r.Snapshot); err != nil {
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
