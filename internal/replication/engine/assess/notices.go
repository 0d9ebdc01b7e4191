package assess

import (
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// This file words the findings about ACLs, quotas and other settings that differ between the two sides. Assess calls the
// check methods. Runs call the Report functions themselves, to add to their own findings.

// These messages do not say what they are about, because a finding is shown with its subject, such as "ACLs".
const (
	onlyOnTargetPrefix = "the target keeps one that the source does not have: "
	unenforcedFormat   = "%d are not copied, because the target has no authorizer: every client may do everything there"
)

// checkACLs reports the ACLs that differ. Missing ACLs are a warning, or an error if the last run has failed to copy them.
func (a *assessor) checkACLs() {
	// A target of mirrors stands in for the source, and should have the same ACLs. Any other may well have more.
	if a.Snapshot.SameOffsets {
		a.warnOfExtraACLs(a.Snapshot.ACLs.Value.DescribeOnlyOnTarget())
	}
	missingCount := len(a.Snapshot.ACLs.Value.MissingOnTarget)
	stored, lastRunFailed := a.lastRunProblem(ACLSubject)
	switch {
	case lastRunFailed && (missingCount > 0 || a.Snapshot.ACLs.Err != nil):
		a.addNotice(Error, ACLSubject, "%s", describeRunProblem(stored))
	case missingCount > 0:
		a.addNotice(Warning, ACLSubject,
			"the target lacks %d of the source's; a run without --skip-acls copies them", missingCount)
	case a.Snapshot.ACLs.Err != nil: // only a warning, because the operator may use --skip-acls for that very reason
		a.addNotice(Warning, ACLSubject, "they cannot be compared: %v", a.Snapshot.ACLs.Err)
	}
}

func (a *assessor) warnOfExtraACLs(names []string) {
	for _, name := range names {
		a.addNotice(Warning, ACLSubject, onlyOnTargetPrefix+"%s", name)
	}
}

// checkQuotas repeats the error that a run has stored about quotas, unless the target is known to have them all by now.
func (a *assessor) checkQuotas() {
	stored, isStored := a.lastRunProblem(QuotaSubject)
	mayLack := len(a.Snapshot.Quotas.Value.MissingOnTarget) > 0 || a.Snapshot.Quotas.Err != nil
	if !isStored || !mayLack {
		return
	}
	// The finish command sets the quotas that could throttle the copy only after the last topic. In case it is killed
	// before that, it first stores a problem as a reminder. That is no error while topics are left to finish.
	if isReminder(QuotaSubject, stored) && a.anyUnfinished() {
		return
	}
	a.addNotice(Error, QuotaSubject, "%s", describeAsReported(stored))
}

// anyUnfinished reports whether finish has yet to be run for a copy whose topic the source may still have.
func (a *assessor) anyUnfinished() bool {
	for name, topic := range a.Snapshot.State.Topics {
		if a.Snapshot.SourceMetadata.MayHave(name) && !topic.FullyFinished {
			return true
		}
	}
	return false
}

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

// ReplicaDifferences picks from a replica's status the problems that a command cannot find by itself, such as different
// passwords. A change that waits for the operator after a lost tail is an error, and the others are warnings.
func ReplicaDifferences(status *replicastatus.Status) (differences []Problem) {
	if status == nil {
		return nil
	}
	for _, problem := range status.Problems {
		if settingWaitsForOperator(problem) {
			differences = append(differences, newProblem(Differs, Error, problem.Subject, "%s", problem.Message))
		} else if onlyReplicaFinds(problem) {
			differences = append(differences, newProblem(Differs, Warning, problem.Subject, "%s", problem.Message))
		}
	}
	return differences
}

// settingWaitsForOperator reports whether a problem is a change of a setting that waits after a lost tail. A commit can
// wait too, but a command finds that by itself.
func settingWaitsForOperator(problem replicastatus.Problem) bool {
	namesSetting := problem.Sensitive // a status marks the messages that may name ACLs, quotas, users or configs
	return namesSetting && strings.HasSuffix(problem.Message, AwaitsAcceptMessage)
}

// onlyReplicaFinds reports whether a problem comes from a comparison that a command does not make. A command
// compares ACLs and the groups' commits itself, and would otherwise report their differences twice.
func onlyReplicaFinds(problem replicastatus.Problem) bool {
	switch problem.Subject {
	case UserSubject, ConfigSubject, BrokerSubject:
		return true
	case ACLSubject, GroupsSubject:
		return false
	}
	return problem.Difference // true if the two sides differ, as in a quota
}
