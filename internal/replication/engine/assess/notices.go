package assess

import (
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// This file creates the findings that are not about the state of one copy. They are about the selection of topics, ACLs
// and quotas, and applications that need special care. Assess calls the check methods. Runs and commands call the
// Report functions themselves, to add to their own Findings.

// The subjects of findings about a kind of object.
const (
	TopicsSubject = "topics"
	GroupsSubject = "groups"
	ACLSubject    = "ACLs"
	QuotaSubject  = "quotas"
	UserSubject   = "SCRAM users"
	ConfigSubject = "dynamic configs"
	BrokerSubject = "broker configs"
)

// checkSelection adds a problem if no topic is selected, for each of the operator's patterns that matches no topic, and
// for each copy whose topic the source has deleted.
func (a *assessor) checkSelection() {
	// names are the topics that a pattern can match: the selected ones, and those that the source has deleted since
	// they were copied.
	names := slices.AppendSeq(slices.Clone(a.DeletedOnSource), maps.Keys(a.topicVerdicts))
	switch {
	case a.TopicsDeniedErr != nil: // the source shows no topic, but may be hiding some
		a.generalProblems = append(a.generalProblems, a.unknownProblem(TopicsSubject, "the source shows none", observe.Certainty{Err: a.TopicsDeniedErr}))
	case a.ApprovesSwitch && len(a.Topics) == 0:
		a.addNotice(Error, TopicsSubject, "%v", pair.ErrNoTopics)
	case len(names)+len(a.Scope.TopicPatterns) == 0: // no topic and no pattern; a pattern would get its own warning below
		a.addNotice(Warning, TopicsSubject, "%v", pair.ErrNoTopics)
	}
	for _, pattern := range pair.UnmatchedPatterns(a.Scope.TopicPatterns, names) {
		a.addNotice(Warning, TopicsSubject, "%q matches no topic that can be copied", pattern)
	}
	withUnselected := slices.AppendSeq(names, maps.Keys(a.SourceMetadata.Topics))
	for _, pattern := range pair.UnmatchedPatterns(a.Scope.ExcludeTopics, withUnselected) {
		a.addNotice(Warning, TopicsSubject, "the exclusion %q matches no topic", pattern)
	}
	fate := "unless it was finished, its copy has no retention or compaction"
	if a.Options.InGateway() {
		fate = "its copy stays a mirror, whose retention goes on, until you run migrate discard or promote"
	} else if a.SameOffsets {
		fate = "its copy stays a mirror until you run migrate discard or promote"
	}
	for _, name := range a.DeletedOnSource {
		a.generalProblems = append(a.generalProblems, newProblem(DeletedOnSource, Warning, name, "the source no longer has this topic; %s; %s", observe.SaveAdvice, fate))
	}
}

// LeftoverMirrorFindings returns a warning for each of the mirrors that remain after a replica has ended, because the
// source has deleted their topics.
func LeftoverMirrorFindings(topics []string) (findings []Finding) {
	for _, name := range topics {
		findings = append(findings, Finding{Warning, name, "it stays a mirror without retention, because the source has deleted it; run migrate discard or promote"})
	}
	return findings
}

// checkACLsAndQuotas reports the ACLs that differ, and then calls checkQuotas.
//
// Missing ACLs are a warning. They are an error if the last run has failed to copy them.
func (a *assessor) checkACLsAndQuotas() {
	if a.SameOffsets { // the target of mirrors is meant to equal the source; any other may well have ACLs of its own
		a.warnOfExtraACLs(a.ACLs.Value.DescribeOnlyOnTarget())
	}
	// In a command, failed is true if the last run has stored a problem p about ACLs. In a run, it is always false.
	p, failed := a.storedProblem(ACLSubject)
	switch {
	case failed && (len(a.ACLs.Value.MissingOnTarget) > 0 || a.ACLs.Err != nil):
		a.addNotice(Error, ACLSubject, "%s", storedMessage(p))
	case len(a.ACLs.Value.MissingOnTarget) > 0:
		a.addNotice(Warning, ACLSubject, "the target lacks %d of the source's; a run without --skip-acls copies them", len(a.ACLs.Value.MissingOnTarget))
	case a.ACLs.Err != nil: // only a warning, because the operator may use --skip-acls for that very reason
		a.addNotice(Warning, ACLSubject, "they cannot be compared: %v", a.ACLs.Err)
	}
	a.checkQuotas()
}

// checkQuotas repeats the error that a run has stored about quotas, unless the target is known to have them all by now.
func (a *assessor) checkQuotas() {
	p, failed := a.storedProblem(QuotaSubject)
	mayLack := len(a.Quotas.Value.MissingOnTarget) > 0 || a.Quotas.Err != nil
	if !failed || !mayLack {
		return
	}
	// Quotas that could throttle the copy are set only after the last topic is finished. As a reminder, the finish
	// command stores a problem with the flag Retrying. That reminder is no error while a topic is unfinished.
	if p.Retrying && a.anyUnfinished() {
		return
	}
	// Otherwise the flag means that a run is still retrying, and the message would say so. Clear it, because none is.
	p.Retrying = false
	a.addNotice(Error, QuotaSubject, "%s", storedMessage(p))
}

// anyUnfinished reports whether finish has yet to be run for a copy whose topic the source may still have.
func (a *assessor) anyUnfinished() bool {
	for name, t := range a.State.Topics {
		if a.SourceMetadata.MayHave(name) && !t.FullyFinished {
			return true
		}
	}
	return false
}

const (
	onlyOnTargetPrefix = "the target keeps one that the source does not have: "
	unenforcedFormat   = "%d are not copied, because the target has no authorizer: every client may do everything there"
)

// warnOfExtraACLs warns of each ACL that only the target has.
func (a *assessor) warnOfExtraACLs(names []string) {
	for _, name := range names {
		a.addNotice(Warning, ACLSubject, onlyOnTargetPrefix+"%s", name)
	}
}

// ReportACLs adds a finding if the ACLs cannot be copied, or if the target has ACLs that the source lacks. It is for a
// run that only adds ACLs. The parameter same is true if the copies are mirrors. The findings then name each extra ACL,
// and otherwise only count them.
func ReportACLs(acls observe.Fact[observe.ACLDifference], same bool, f *Findings) {
	d := acls.Value
	switch {
	case !acls.Known():
		f.Add(Error, ACLSubject, "they cannot be copied: %v; --skip-acls leaves them out", acls.Err)
	case d.UnenforcedCount > 0: // the target has no authorizer
		f.Add(Warning, ACLSubject, unenforcedFormat, d.UnenforcedCount)
	case same:
		for _, name := range d.DescribeOnlyOnTarget() {
			f.Add(Warning, ACLSubject, onlyOnTargetPrefix+"%s", name)
		}
	case len(d.OnlyOnTarget) > 0:
		f.Add(Warning, ACLSubject, "the target keeps %d that the source does not have", len(d.OnlyOnTarget))
	}
}

// ReportQuotas adds a finding if the quotas cannot be copied, or if the target has quotas that the source lacks.
func ReportQuotas(quotas observe.Fact[observe.QuotaDifference], f *Findings) {
	if !quotas.Known() {
		f.Add(Error, QuotaSubject, "they cannot be copied: %v; --skip-quotas leaves them out", quotas.Err)
	} else if n := quotas.Value.OnlyOnTargetCount; n > 0 {
		f.Add(Warning, QuotaSubject, "the target keeps %d that the source does not have", n)
	}
}

// ReportUnreadable adds an error if the ACLs or the quotas cannot be read. It replaces ReportACLs and ReportQuotas in a
// run that reports the differences themselves through [Reconcile].
func ReportUnreadable(acls observe.Fact[observe.ACLDifference], quotas observe.Fact[observe.QuotaDifference], f *Findings) {
	if !acls.Known() {
		ReportACLs(acls, true, f)
	}
	if !quotas.Known() {
		ReportQuotas(quotas, f)
	}
}

// ReplicaDifferences picks from a replica's status the problems that a command should show beside its own, such as
// different passwords, which only the replica can compare. A change that waits for the operator after a lost tail is an
// error, and the others are warnings. status may be nil.
func ReplicaDifferences(status *replicastatus.Status) (differences []Problem) {
	if status == nil {
		return nil
	}
	for _, p := range status.Problems {
		onlyReplica := p.Subject == UserSubject || p.Subject == ConfigSubject || p.Subject == BrokerSubject
		commandsFind := p.Subject == ACLSubject || p.Subject == GroupsSubject
		// The message of a change that waits ends with AwaitsAcceptMessage. Sensitive is set for ACLs, quotas, users
		// and configs. Requiring it leaves out the commits that wait, which a command finds by itself.
		waitsForOperator := p.Sensitive && strings.HasSuffix(p.Message, AwaitsAcceptMessage)
		if waitsForOperator {
			differences = append(differences, newProblem(Differs, Error, p.Subject, "%s", p.Message))
		} else if onlyReplica || (p.Difference && !commandsFind) { // Difference: the two sides differ in something
			differences = append(differences, newProblem(Differs, Warning, p.Subject, "%s", p.Message))
		}
	}
	return differences
}

const streamsAdvice = "stop all instances, run finish, and delete the local state of every instance (its directory in state.dir) before you " +
	"start it on the target; local state holds offsets of the source, and silently gives wrong results"

// ReportStreams adds advice on how to move each Kafka Streams application, if offsets are translated. It recognizes an
// application by its group or, if that is not selected, by its internal topics.
func ReportStreams(s *observe.Snapshot, f *Findings) {
	if s.SameOffsets { // its local state stays valid
		return
	}
	for _, g := range s.Groups {
		if g.IsStreamsApp {
			f.Add(Warning, g.Subject(), "it is a Kafka Streams application: "+streamsAdvice)
		}
	}
	for _, t := range s.Topics {
		ownsTopic := func(g *observe.Group) bool { return strings.HasPrefix(t.Name, g.Name+"-") }
		if observe.IsStreamsTopic(t.Name) && !slices.ContainsFunc(s.Groups, ownsTopic) {
			f.Add(Warning, t.Name, "it seems to belong to a Kafka Streams application: "+streamsAdvice)
		}
	}
}

const (
	connectAdvice = "Kafka Connect and schema registries refuse their topics until these are compacted; start them on the target after finish"
	// connectMirrorAdvice takes its place for mirrors, which are compacted from the start.
	connectMirrorAdvice = "Kafka Connect and schema registries write to their topics when they start; start them on the target after finish"
	// sinkPrefix begins the group name of a sink connector.
	sinkPrefix = "connect-"
)

// ConnectAdvice says how to move a topic of Kafka Connect or of a schema registry.
func ConnectAdvice(s *observe.Snapshot) string {
	if s.SameOffsets {
		return connectMirrorAdvice
	}
	return connectAdvice
}
