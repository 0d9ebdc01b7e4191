package assess

import "github.com/iggykafka/gateway/internal/replication/engine/observe"

// This file words the findings of a run that is about to copy ACLs and quotas, or of the plan for one. They say what
// cannot be copied, and what the target will keep. What the target still lacks is left to the verdict, in notices.go.

// These messages do not say what they are about, because a finding is shown with its subject, such as "ACLs".
const (
	onlyOnTargetPrefix = "the target keeps one that the source does not have: "
	unenforcedFormat   = "%d are not copied, because the target has no authorizer: every client may do everything there"
)

// ReportACLs adds a finding if the ACLs cannot be copied, or if the target has ACLs that the source lacks. It is for a
// run that only adds ACLs. For mirrors (sameOffsets) it names each extra ACL, and otherwise it only counts them.
func ReportACLs(acls observe.Fact[observe.ACLDifference], sameOffsets bool, findings *Findings) {
	difference := acls.Value
	for _, acl := range difference.HeldBack {
		findings.Add(Warning, ACLSubject, heldBackFormat, acl)
	}
	switch {
	case !acls.Known():
		findings.Add(Error, ACLSubject, "they cannot be copied: %v; --skip-acls leaves them out", acls.Err)
	case difference.UnenforcedCount > 0: // the target has no authorizer
		findings.Add(Warning, ACLSubject, unenforcedFormat, difference.UnenforcedCount)
	case sameOffsets:
		for _, name := range difference.DescribeOnlyOnTarget() {
			findings.Add(Warning, ACLSubject, onlyOnTargetPrefix+"%s", name)
		}
	case len(difference.OnlyOnTarget) > 0:
		findings.Add(Warning, ACLSubject, "the target keeps %d that the source does not have", len(difference.OnlyOnTarget))
	}
}

// ReportQuotas adds a finding if the quotas cannot be copied, or if the target has quotas that the source lacks.
func ReportQuotas(quotas observe.Fact[observe.QuotaDifference], findings *Findings) {
	if !quotas.Known() {
		findings.Add(Error, QuotaSubject, "they cannot be copied: %v; --skip-quotas leaves them out", quotas.Err)
	} else if extraCount := quotas.Value.OnlyOnTargetCount; extraCount > 0 {
		findings.Add(Warning, QuotaSubject, "the target keeps %d that the source does not have", extraCount)
	}
}

// ReportUnreadable adds an error if the ACLs or the quotas cannot be read. It replaces ReportACLs and ReportQuotas in a
// run that reports the differences themselves through [Reconcile].
func ReportUnreadable(
	acls observe.Fact[observe.ACLDifference], quotas observe.Fact[observe.QuotaDifference], findings *Findings,
) {
	if !acls.Known() {
		ReportACLs(acls, true, findings)
	}
	if !quotas.Known() {
		ReportQuotas(quotas, findings)
	}
}
