package assess

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Kind names a problem.
type Kind string

// The kinds of problems that keep a topic from being finished. The first that a topic has decides its state.
const (
	Diverged    Kind = "diverged"    // the source has received something that a promoted topic never gets
	Recreated   Kind = "recreated"   // the source topic is another than the one that was copied
	Blocked     Kind = "blocked"     // the topic cannot be prepared on the target
	Stopped     Kind = "stopped"     // nothing more can be copied to a partition
	Stale       Kind = "stale"       // the keys of a compacted partition differ
	Unknown     Kind = "unknown"     // a fact cannot be read
	Retention   Kind = "retention"   // the target would delete records that the source keeps
	Retrying    Kind = "retrying"    // another run has stored that it gets temporary errors
	Live        Kind = "live"        // producers write to the source
	Transaction Kind = "transaction" // one is open on the source
	Behind      Kind = "behind"      // records are left to copy
	Consumers   Kind = "consumers"   // a group reads the topic on the source
	Commits     Kind = "commits"     // the target lacks a group's last commits
	Pausing     Kind = "pausing"     // the producers may only be pausing
)

var byPriority = []Kind{Diverged, Recreated, Blocked, Stopped, Stale, Unknown, Retention, Retrying, Live, Transaction, Behind, Consumers, Commits, Pausing}

// The other kinds.
const (
	Vanished Kind = "vanished" // the source has deleted a topic, whose copy stays
	Differs  Kind = "differs"  // an ACL, a quota, a user or a config differs
	Skipped  Kind = "skipped"  // a group's commits are not copied
	Held     Kind = "held"     // all commits wait for a topic
	Lost     Kind = "lost"     // the target has lost what was copied
	Kept     Kind = "kept"     // a mirror keeps the records that the source has lost at its start, or may have
	Notice   Kind = "notice"   // anything else
)

// Acceptable are the kinds that an operator can accept. For all others, only promote finishes the topic.
var Acceptable = []string{string(Stale), string(Retention)}

// Problem is one reason why something is not safe, or deserves attention.
type Problem struct {
	Kind Kind `json:"kind"`
	// Subject is a topic, a partition, a group or a kind of object.
	Subject string `json:"subject"`
	Message string `json:"message"`
	// Severity is empty unless the problem is also a finding.
	Severity Severity `json:"severity,omitempty"`
	// Accepted says that it does not keep the topic from being finished.
	Accepted bool `json:"accepted,omitempty"`
	// Temporary says that it is an unknown fact, whose reason may pass.
	Temporary bool `json:"-"`
}

// identity is the same for a problem whose message only changes in details.
func (p Problem) identity() Problem {
	if p.Kind != Notice && p.Kind != Differs {
		p.Message = ""
	}
	return p
}

// Located returns the message, after the partition if the problem is about one.
func (p Problem) Located() string {
	if _, index, isPartition := strings.Cut(p.Subject, "/"); isPartition {
		return "partition " + index + ": " + p.Message
	}
	return p.Message
}

// Passing reports whether the problem ends by itself, once the source's clients have stopped.
func (p Problem) Passing() bool {
	if p.Kind == Unknown {
		return p.Severity != Error
	}
	return slices.Index(byPriority, p.Kind) >= slices.Index(byPriority, Live) // Live and the kinds after it
}

// FindingsOf returns the problems that have a severity.
func FindingsOf(problems []Problem) (findings []Finding) {
	for _, p := range problems {
		if p.Severity != "" {
			findings = append(findings, Finding{p.Severity, p.Subject, p.Message})
		}
	}
	return findings
}

func problem(kind Kind, severity Severity, subject, format string, args ...any) Problem {
	return Problem{Kind: kind, Severity: severity, Subject: subject, Message: fmt.Sprintf(format, args...)}
}

// notice adds a finding that belongs to no topic or group.
func (a *assessor) notice(severity Severity, subject, format string, args ...any) {
	a.problems = append(a.problems, problem(Notice, severity, subject, format, args...))
}

// grace is how long a run says nothing of a fact that is unknown for a temporary reason.
const grace = 5 * time.Second

// unknown returns the problem of an unknown fact. The text, unless empty, comes before the reason. If the reason
// is temporary, a run reports nothing at first, then a warning, and after UnknownTimeout an error.
func (a *assessor) unknown(subject, text string, c observe.Certainty) Problem {
	message := strings.TrimPrefix(fmt.Sprint(text, ": ", c.Reason), ": ")
	p := Problem{Kind: Unknown, Severity: Error, Subject: subject, Message: message, Temporary: cluster.Temporary(c.Reason)}
	age := a.Began.Sub(c.Since)
	if !p.Temporary || a.Run == nil || age >= a.run.UnknownTimeout {
		return p
	}
	if age >= grace {
		p.Severity = Warning
	} else {
		p.Severity = ""
	}
	return p
}

// stored returns the problem that a run has stored for a subject. A run has its own findings instead.
func (a *assessor) stored(subject string) (p state.Problem, exists bool) {
	p, exists = a.State.Problems[subject]
	return p, exists && a.Run == nil
}

// kindOf returns the kind of a stored problem: Retrying if the run still retries, and otherwise final.
func kindOf(p state.Problem, final Kind) Kind {
	if p.Temporary {
		return Retrying
	}
	return final
}

// reported describes a stored problem.
func reported(p state.Problem) string {
	if p.Temporary {
		return "the run is retrying: " + p.Message
	}
	return "the last run reported: " + strings.TrimPrefix(p.Message, stoppedPrefix)
}
