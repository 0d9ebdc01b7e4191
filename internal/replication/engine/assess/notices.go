package assess

import (
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// This file words the findings about ACLs, quotas and other settings that differ between the two sides. Assess calls the
// check methods. Runs call the Report functions themselves, to add to their own findings.

// These messages are about ACLs. They do not say so, because a finding is shown with its subject.
const (
	onlyOnTargetPrefix = "the target keeps one that the source does not have: "
	unenforcedFormat   = "%d are not copied, because the target has no authorizer: every client may do everything there"
)

// checkACLs reports the ACLs that differ. Missing ACLs are a warning, or an error if the last run has failed to copy them.
func (a *assessor) checkACLs() {
	if a.SameOffsets { // the target of mirrors is meant to equal the source; any other may well have ACLs of its own
		a.warnOfExtraACLs(a.ACLs.Value.DescribeOnlyOnTarget())
	}
	missingCount := len(a.ACLs.Value.MissingOnTarget)
	stored, lastRunFailed := a.storedProblem(ACLSubject)
	switch {
	case lastRunFailed && (missingCount > 0 || a.ACLs.Err != nil):
		a.addNotice(Error, ACLSubject, "%s", storedMessage(stored))
	case missingCount > 0:
		a.addNotice(Warning, ACLSubject,
			"the target lacks %d of the source's; a run without --skip-acls copies them", missingCount)
	case a.ACLs.Err != nil: // only a warning, because the operator may use --skip-acls for that very reason
		a.addNotice(Warning, ACLSubject, "they cannot be compared: %v", a.ACLs.Err)
	}
}

// warnOfExtraACLs warns of each ACL that only the target has.
func (a *assessor) warnOfExtraACLs(names []string) {
	for _, name := range names {
		a.addNotice(Warning, ACLSubject, onlyOnTargetPrefix+"%s", name)
	}
}

// checkQuotas repeats the error that a run has stored about quotas, unless the target is known to have them all by now.
func (a *assessor) checkQuotas() {
	stored, isStored := a.storedProblem(QuotaSubject)
	mayLack := len(a.Quotas.Value.MissingOnTarget) > 0 || a.Quotas.Err != nil
	if !isStored || !mayLack {
		return
	}
	// Quotas could throttle the copy, so finish sets some only after the last topic. Until then it leaves a reminder in
	// the state, in the form of a Retrying problem. The reminder becomes an error once all topics are finished.
	isReminder := stored.Retrying
	if isReminder && a.anyUnfinished() {
		return
	}
	stored.Retrying = false // or the message would say that a run is retrying
	a.addNotice(Error, QuotaSubject, "%s", storedMessage(stored))
}

// anyUnfinished reports whether finish has yet to be run for a copy whose topic the source may still have.
func (a *assessor) anyUnfinished() bool {
	for name, topic := range a.State.Topics {
		if a.SourceMetadata.MayHave(name) && !topic.FullyFinished {
			return true
		}
	}
	return false
}

// ReportACLs adds a finding if the ACLs cannot be copied, or if the target has ACLs that the source lacks. It is for a
// run that only adds ACLs. For mirrors (sameOffsets) it names each extra ACL, and otherwise it only counts them.
func ReportACLs(acls observe.Fact[observe.ACLDifference], sameOffsets bool, findings *Findings) {
	difference := acls.Value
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

// ReplicaDifferences picks from a replica's status the problems that a command cannot find by itself, such as different
// passwords. A change that waits for the operator after a lost tail is an error, and the others are warnings.
func ReplicaDifferences(status *replicastatus.Status) (differences []Problem) {
	if status == nil {
		return nil
	}
	for _, problem := range status.Problems {
		onlyReplicaCompares := slices.Contains([]string{UserSubject, ConfigSubject, BrokerSubject}, problem.Subject)
		commandCompares := problem.Subject == ACLSubject || problem.Subject == GroupsSubject
		// Sensitive marks the problems about ACLs, quotas, users and configs. That leaves out the commits that wait for
		// the operator, which a command sees by itself.
		waitsForOperator := problem.Sensitive && strings.HasSuffix(problem.Message, AwaitsAcceptMessage)
		if waitsForOperator {
			differences = append(differences, newProblem(Differs, Error, problem.Subject, "%s", problem.Message))
		} else if onlyReplicaCompares || (problem.Difference && !commandCompares) { // such as a different quota
			differences = append(differences, newProblem(Differs, Warning, problem.Subject, "%s", problem.Message))
		}
	}
	return differences
}
