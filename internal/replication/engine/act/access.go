package act

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/tailguard"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file copies ACLs and quotas for the migrate command. It only adds and updates them, and never removes any. Each
// review calls accessCopier.copy.
//
// A replica, whether standalone or in-gateway, also has settingsSync (settings.go), which reports every difference. An
// in-gateway replica relies on that alone, and does not use this file.

// accessCopier adds the source's ACLs and quotas that the target lacks.
type accessCopier struct {
	*setup
	// guard holds back changes that may come from a restored backup of the source.
	guard *tailguard.Guard
	// aclCount and quotaCount count the ACLs and quotas that the run has added or changed, for its summary.
	aclCount, quotaCount int
	// aclsCopied and quotasCopied are true if that kind has been copied without an error since the last call of
	// markOutdated.
	aclsCopied, quotasCopied bool
}

// markOutdated makes the next call of copy compare the ACLs and quotas of both sides again.
func (a *accessCopier) markOutdated() { a.aclsCopied, a.quotasCopied = false, false }

// mayAdd reports whether the run may now add some missing ACLs or quotas; subject says which of the two. They may come
// from a restored backup of the source, and bring back a revoked permission, so the guard first checks that the source
// has lost no tail. If the guard holds them back, mayAdd adds a finding of the severity Error, which tells whether a
// loss was found or the check is incomplete. The returned error is only for a failure of the check itself.
func (a *accessCopier) mayAdd(ctx context.Context, s *observe.Snapshot, subject string, missing int) (bool, error) {
	if missing == 0 {
		return true, nil
	}
	allowed, err := a.guard.Allows(ctx, s)
	if s.State.HasLostTail() {
		a.findings.Add(assess.Error, subject, "the target lacks %d of the source's; %s", missing, assess.AwaitsAcceptMessage)
	} else if !allowed && err == nil {
		a.findings.Add(assess.Error, subject, "the target lacks %d of the source's, which wait until its logs can be checked for lost records", missing)
	}
	return allowed, err
}

// copy copies the quotas and the ACLs, unless that has succeeded already. The ACLs come last, because they can take
// permissions from the run itself. caughtUp is true once the run has copied the records that the source held at its
// start.
func (a *accessCopier) copy(ctx context.Context, s *observe.Snapshot, caughtUp bool) error {
	// An in-gateway replica leaves access to settingsSync. A target is independent once it has been promoted and has no
	// mirror left. The source's access is then outdated, and must not be copied.
	if a.pair.Options.InGateway() || a.targetIsIndependent(s) {
		return nil
	}
	// A run that ends by itself copies access last. A following run does not wait, because some consumers may switch to
	// the target long before all topics have caught up, and need their ACLs there.
	if !caughtUp && !a.Following {
		return nil
	}
	// Quotas could throttle the copy, so when they are added depends on the kind of run:
	//   - A standalone replica adds them at once. It can be promoted at any time, and a failing topic may keep it from
	//     ever catching up.
	//   - The run of the command finish skips them here, because that command sets them as its last step.
	//   - Any other run adds them once it has caught up.
	quotasDue := caughtUp || a.isReplica()
	if quotasDue && !a.Finishing && !a.quotasCopied {
		if err := a.addQuotas(ctx, s); err != nil {
			return err
		}
	}
	if a.aclsCopied {
		return nil
	}
	acls, err := a.observer.CompareACLs(ctx, a.scope)
	if err != nil {
		return err
	}
	// ReportACLs adds a finding for the ACLs that only the target has, or for the failure to read them. A standalone
	// replica reports only that failure here, because its settingsSync reports the differences.
	if !acls.Known() || !a.isReplica() {
		assess.ReportACLs(acls, s.SameOffsets, a.findings)
	}
	allowed, err := a.mayAdd(ctx, s, assess.ACLSubject, len(acls.Value.MissingOnTarget))
	if !allowed {
		return err
	}
	added, err := a.target.AddACLs(ctx, acls.Value.MissingOnTarget, a.findings)
	a.aclCount += added
	// After an error, the next review tries again.
	a.aclsCopied = !a.findings.HasError(assess.ACLSubject)
	return err
}

// addQuotas sets the quotas that the target lacks. While a topic is unfinished, it leaves out those
// that would throttle the copy.
func (a *accessCopier) addQuotas(ctx context.Context, s *observe.Snapshot) error {
	quotas, err := a.observer.CompareQuotas(ctx)
	if err != nil {
		return err
	}
	if !quotas.Known() || !a.isReplica() { // as for the ACLs above
		assess.ReportQuotas(quotas, a.findings)
	}
	missing := quotas.Value.MissingOnTarget
	// While any topic is unfinished, drop the quotas that may apply to the run's own client on the target. The command
	// finish sets those later, through Run.SetLastQuotas.
	if a.pair.HasUnfinishedTopics(s.SourceMetadata) {
		missing = slices.DeleteFunc(missing, func(q kadm.AlterClientQuotaEntry) bool { return a.target.MayThrottleCopy(q.Entity) })
	}
	if left := len(quotas.Value.MissingOnTarget) - len(missing); left > 0 {
		a.findings.Add(assess.Warning, assess.QuotaSubject, "%d could throttle the migration, so finish sets them once every topic is finished", left)
	}
	allowed, err := a.mayAdd(ctx, s, assess.QuotaSubject, len(missing))
	if !allowed {
		return err
	}
	added, err := a.target.AlterQuotas(ctx, a.pair.Target.Admin.AlterClientQuotas, missing, a.findings)
	a.quotaCount += added
	a.quotasCopied = !a.findings.HasError(assess.QuotaSubject)
	return err
}
