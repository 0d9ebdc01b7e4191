package assess

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// This file defines findings, the warnings and errors that an operator sees. Runs and commands collect theirs in a
// Findings, which keeps each only once, however often a check repeats it.

// Severity is Error if a finding keeps something from being copied or from being safe, and otherwise Warning.
type Severity string

// The severities.
const (
	silent  Severity = "" // of a problem that is no finding, such as a copy that is still behind
	Warning Severity = "warning"
	Error   Severity = "error"
)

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

// Finding is something that does not fit, or behaves differently on the target.
type Finding struct {
	Severity Severity `json:"severity"`
	// Subject is a topic, a partition, a group or a kind of object.
	Subject string `json:"subject"`
	Message string `json:"message"`
}

// Findings is a set of findings. The zero value is empty.
type Findings struct {
	set map[findingKey]Finding
	// unconfirmed are the findings that have not been added again since the last RefreshErrors began.
	unconfirmed map[findingKey]Finding
	// OnNew, unless nil, is called for each new finding.
	OnNew func(Finding)
}

// findingKey identifies a finding. Its label is the message, or a text that stands for it.
type findingKey struct {
	severity       Severity
	subject, label string
}

// Add adds a finding with a formatted message.
func (f *Findings) Add(severity Severity, subject, format string, args ...any) {
	f.Put(Finding{severity, subject, fmt.Sprintf(format, args...)})
}

// Put adds findings.
func (f *Findings) Put(findings ...Finding) {
	for _, finding := range findings {
		f.PutLabeled(finding.Message, finding)
	}
}

// PutLabeled adds a finding whose message may change while a run goes on. The caller chooses a fixed label to stand for
// the message. The finding replaces an earlier one with the same severity, subject and label.
func (f *Findings) PutLabeled(label string, finding Finding) {
	if f.set == nil {
		f.set = map[findingKey]Finding{}
	}
	key := findingKey{finding.Severity, finding.Subject, label}
	_, known := f.set[key]
	delete(f.unconfirmed, key)
	f.set[key] = finding
	if !known && f.OnNew != nil {
		f.OnNew(finding)
	}
}

// RefreshErrors calls check, which is expected to add to f every error that still applies. It then removes the older
// errors that check has not added again. Warnings stay. If check fails, nothing is removed.
func (f *Findings) RefreshErrors(check func() error) error {
	f.unconfirmed = maps.Clone(f.set)
	if err := check(); err != nil {
		return err
	}
	for key := range f.unconfirmed {
		if key.severity == Error {
			delete(f.set, key)
		}
	}
	return nil
}

// HasError reports whether a subject has an error. Once RefreshErrors has begun, an older error counts only if it has
// been added again.
func (f *Findings) HasError(subject string) bool {
	for key := range f.set {
		_, old := f.unconfirmed[key]
		if key.severity == Error && key.subject == subject && !old {
			return true
		}
	}
	return false
}

// HasErrors reports whether any finding is an error.
func HasErrors(all []Finding) bool {
	return slices.ContainsFunc(all, func(f Finding) bool { return f.Severity == Error })
}

func errorsOf(all []Finding) []Finding {
	return slices.DeleteFunc(slices.Clone(all), func(f Finding) bool { return f.Severity != Error })
}

// Sorted returns all findings, with the errors first. They come first because "error" sorts before "warning".
func (f *Findings) Sorted() []Finding {
	all := slices.AppendSeq([]Finding{}, maps.Values(f.set))
	slices.SortFunc(all, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), cmp.Compare(a.Subject, b.Subject),
			cmp.Compare(a.Message, b.Message))
	})
	return all
}
