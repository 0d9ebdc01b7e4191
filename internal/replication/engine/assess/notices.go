package assess

// This file adds to a verdict how the ACLs and quotas of the two sides differ, and which errors about them the last run
// has stored. A run words the findings of its own attempts to copy them with accessfindings.go.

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
