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
	// they were copied (a.Vanished).
	names := slices.AppendSeq(slices.Clone(a.Vanished), maps.Keys(a.topics))
	switch {
	case a.Hidden != nil: // an authorization error: the source shows no topic, but may be hiding some
		a.problems = append(a.problems, a.unknown(TopicsSubject, "the source shows none", observe.Certainty{Reason: a.Hidden}))
	case a.Approving && len(a.Topics) == 0: // the verdict is to approve a switch, which an empty selection must not pass
		a.notice(Error, TopicsSubject, "%v", pair.ErrNoTopics)
	case len(names)+len(a.Scope.Topics) == 0: // no topic and no pattern; a pattern would get its own warning below
		a.notice(Warning, TopicsSubject, "%v", pair.ErrNoTopics)
	}
	for _, pattern := range pair.Unmatched(a.Scope.Topics, names) {
		a.notice(Warning, TopicsSubject, "%q matches no topic that can be copied", pattern)
	}
	withUnselected := slices.AppendSeq(names, maps.Keys(a.Source.Topics))
	for _, pattern := range pair.Unmatched(a.Scope.ExcludeTopics, withUnselected) {
		a.notice(Warning, TopicsSubject, "the exclusion %q matches no topic", pattern)
	}
	fate := "unless it was finished, its copy has no retention or compaction"
	if a.Options.Replica != nil { // the run is a replica
		fate = "its copy stays a mirror, whose retention goes on, until you run migrate discard or promote"
	} else if a.Same {
		fate = "its copy stays a mirror until you run migrate discard or promote"
	}
	for _, name := range a.Vanished {
		a.problems = append(a.problems, problem(Vanished, Warning, name, "the source no longer has this topic; %s; %s", observe.SaveCopy, fate))
	}
}

// Abandoned returns a warning for each of the mirrors that remain after a replica has ended, because the source has
// deleted their topics.
func Abandoned(topics []string) (findings []Finding) {
	for _, name := range topics {
		findings = append(findings, Finding{Warning, name, "it stays a mirror without retention, because the source has deleted it; run migrate discard or promote"})
	}
	return findings
}

// checkAccess reports the ACLs that differ, and then calls checkQuotas. a.ACLs is the comparison of both sides: Missing
// are the ACLs that only the source has, and ExtraNames describes those that only the target has.
//
// Missing ACLs are a warning. They are an error if the last run has failed to copy them.
func (a *assessor) checkAccess() {
	if a.Same { // the target of mirrors is meant to equal the source; any other may well have ACLs of its own
		a.extraACLs(a.ACLs.Value.ExtraNames())
	}
	// In a command, failed is true if the last run has stored a problem p about ACLs. In a run, it is always false.
	p, failed := a.stored(ACLSubject)
	switch {
	case failed && (len(a.ACLs.Value.Missing) > 0 || a.ACLs.Reason != nil):
		a.notice(Error, ACLSubject, "%s", reported(p)) // the stored problem as a message
	case len(a.ACLs.Value.Missing) > 0:
		a.notice(Warning, ACLSubject, "the target lacks %d of the source's; a run without --skip-acls copies them", len(a.ACLs.Value.Missing))
	case a.ACLs.Reason != nil: // only a warning, because the operator may use --skip-acls for that very reason
		a.notice(Warning, ACLSubject, "they cannot be compared: %v", a.ACLs.Reason)
	}
	a.checkQuotas()
}

// checkQuotas repeats the error that a run has stored about quotas, unless the target is known to have them all by now.
func (a *assessor) checkQuotas() {
	p, failed := a.stored(QuotaSubject)
	mayLack := len(a.Quotas.Value.Missing) > 0 || a.Quotas.Reason != nil
	if !failed || !mayLack {
		return
	}
	// Quotas that could throttle the copy are set only after the last topic is finished. As a reminder, the finish
	// command stores a problem with the flag Temporary. That reminder is no error while a topic is unfinished.
	if p.Temporary && a.anyUnfinished() {
		return
	}
	// Otherwise the flag means that a run is still retrying, and the message would say so. Clear it, because none is.
	p.Temporary = false
	a.notice(Error, QuotaSubject, "%s", reported(p))
}

// anyUnfinished reports whether finish has yet to be run for a copy whose topic the source may still have.
func (a *assessor) anyUnfinished() bool {
	for name, t := range a.State.Topics {
		if a.Source.MayHave(name) && !t.Applied { // Applied is the last step of finish
			return true
		}
	}
	return false
}

const (
	extraItem  = "the target keeps one that the source does not have: "
	unenforced = "%d are not copied, because the target has no authorizer: every client may do everything there"
)

// extraACLs warns of each ACL that only the target has.
func (a *assessor) extraACLs(names []string) {
	for _, name := range names {
		a.notice(Warning, ACLSubject, extraItem+"%s", name)
	}
}

// ReportACLs adds a finding if the ACLs cannot be copied, or if the target has ACLs that the source lacks. It is for a
// run that only adds ACLs. The parameter same is true if the copies are mirrors. The findings then name each extra ACL,
// and otherwise only count them.
func ReportACLs(acls observe.Fact[observe.ACLDifference], same bool, f *Findings) {
	d := acls.Value
	switch {
	case !acls.Known():
		f.Add(Error, ACLSubject, "they cannot be copied: %v; --skip-acls leaves them out", acls.Reason)
	case d.Unenforced > 0: // the number of the source's ACLs, if the target has no authorizer
		f.Add(Warning, ACLSubject, unenforced, d.Unenforced)
	case same:
		for _, name := range d.ExtraNames() {
			f.Add(Warning, ACLSubject, extraItem+"%s", name)
		}
	case len(d.Extra) > 0:
		f.Add(Warning, ACLSubject, "the target keeps %d that the source does not have", len(d.Extra))
	}
}

// ReportQuotas adds a finding if the quotas cannot be copied, or if the target has quotas that the source lacks.
func ReportQuotas(quotas observe.Fact[observe.QuotaDifference], f *Findings) {
	if !quotas.Known() {
		f.Add(Error, QuotaSubject, "they cannot be copied: %v; --skip-quotas leaves them out", quotas.Reason)
	} else if n := quotas.Value.Extra; n > 0 {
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
		// The message of a change that waits ends with AwaitsAccept. Sensitive is set for ACLs, quotas, users and
		// configs. Requiring it leaves out the commits that wait, which a command finds by itself.
		waitsForOperator := p.Sensitive && strings.HasSuffix(p.Message, AwaitsAccept)
		if waitsForOperator {
			differences = append(differences, problem(Differs, Error, p.Subject, "%s", p.Message))
		} else if onlyReplica || (p.Difference && !commandsFind) { // Difference: the two sides differ in something
			differences = append(differences, problem(Differs, Warning, p.Subject, "%s", p.Message))
		}
	}
	return differences
}

const streamsAdvice = "stop all instances, run finish, and delete the local state of every instance (its directory in state.dir) before you " +
	"start it on the target; local state holds offsets of the source, and silently gives wrong results"

// ReportStreams adds advice on how to move each Kafka Streams application, if offsets are translated. It recognizes an
// application by its group or, if that is not selected, by its internal topics.
func ReportStreams(s *observe.Snapshot, f *Findings) {
	if s.Same { // its local state stays valid
		return
	}
	for _, g := range s.Groups {
		if g.Streams {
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
	if s.Same {
		return connectMirrorAdvice
	}
	return connectAdvice
}
