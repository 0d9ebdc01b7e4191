package assess

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file has the result of Assess, and the questions that runs and commands ask of it.

// MaxLag is how far a copy may fall behind, and how long a fact may be unknown, before a run is unhealthy.
const MaxLag = time.Minute

// Verdict says what is safe, how recent the copy is, and what is wrong with it.
type Verdict struct {
	// ObservedAt is when the observations began.
	ObservedAt time.Time
	Topics     []Topic
	Groups     []Group
	// CommitsAsOf is the time up to which the target has all of the source's commits. It is zero if that is unknown.
	CommitsAsOf time.Time
	// SettingsComparedAt is when a run last began to compare the settings.
	SettingsComparedAt time.Time
	// RecordsComparedAsOf is the time as of which a run has compared all records. It is zero if none has.
	RecordsComparedAsOf time.Time
	// Exclusions lists what is not copied on purpose.
	Exclusions []string
	// Problems are those of all topics and groups, and those that belong to none.
	Problems []Problem
	// Findings are the problems that have a severity, and the findings of the run, errors first.
	Findings []Finding

	// generalErrors are the errors that belong to no single topic or group. Each forbids every step of a cut-over.
	generalErrors []Finding
}

// Safe reports whether all clients can switch to the target.
func (v *Verdict) Safe() bool {
	unsafeTopic := slices.ContainsFunc(v.Topics, func(t Topic) bool { return !t.Safe })
	unsafeGroup := slices.ContainsFunc(v.Groups, func(g Group) bool { return !g.Safe })
	return !HasErrors(v.Findings) && !unsafeTopic && !unsafeGroup
}

// Has reports whether anything has a problem of a kind.
func (v *Verdict) Has(kind Kind) bool {
	return slices.ContainsFunc(v.Problems, func(p Problem) bool { return p.Kind == kind })
}

// AwaitsRetry reports whether a fact is unknown for a temporary reason, and the run has not given up on it yet.
func (v *Verdict) AwaitsRetry() bool {
	return slices.ContainsFunc(v.Problems, func(p Problem) bool { return p.Retriable && p.Severity != Error })
}

// NewFindings returns the findings that are new since an earlier verdict, which may be nil.
func (v *Verdict) NewFindings(earlier *Verdict) []Finding {
	known := map[Problem]bool{}
	if earlier != nil {
		for _, p := range earlier.Problems {
			known[p.identity()] = true // the identity ignores details that change, such as offsets
		}
	}
	added := slices.DeleteFunc(slices.Clone(v.Problems), func(p Problem) bool { return known[p.identity()] })
	return FindingsOf(added)
}

// The steps of a cut-over, each with its own condition.
const (
	StepConsumers = "consumers" // switch the consumers: every group can switch
	StepFinish    = "finish"    // finish the topics: every topic is copied, and nothing forbids finishing it
	StepProducers = "producers" // start the producers on the target: every topic is finished, and every group can switch
)

// ReadyFor returns nil if it is safe to take a step. Beside the step's own condition, the source must describe all topics,
// no group may be unknown, and there must be no general error.
func (v *Verdict) ReadyFor(step string) error {
	var reasons []string
	for _, topic := range v.Topics {
		if topic.hiddenBySource || !topic.stateAllows(step) {
			reasons = append(reasons, fmt.Sprintf("the topic %s is in the state %q", topic.Name, topic.State))
			continue
		}
		problem, refused := topic.WhyNotFinish()
		if step == StepFinish && refused && problem.Kind != CommitsBehind { // finish copies missing commits itself
			reasons = append(reasons, topic.Name+": "+problem.Message)
		}
	}
	for _, g := range v.Groups {
		canSwitch := g.Safe && !g.needsFinish // Kafka Streams needs finished topics
		if g.State == "unknown" || (step != StepFinish && !canSwitch) {
			reasons = append(reasons, fmt.Sprintf("the group %s is in the state %q: %s", g.Name, g.State, g.Detail))
		}
	}
	return joinReasons(reasons, v.generalErrors)
}

// stateAllows reports whether the topic has come far enough for a step of the cut-over.
func (v *Topic) stateAllows(step string) bool {
	switch step {
	case StepConsumers:
		return true
	case StepFinish:
		return v.State == "copied" || v.State == "finishing" || v.State == "finished"
	}
	return v.State == "finished" // StepProducers
}

// Healthy returns nil if the verdict has no errors, and neither records nor commits are more than MaxLag behind at the
// time now. Otherwise its error lists the reasons.
func (v *Verdict) Healthy(now time.Time) error {
	var reasons []string
	for _, topic := range v.Topics {
		if !topic.Finished && now.Sub(CorrectTime(topic.RecordsAsOf, now)) > MaxLag {
			reasons = append(reasons, fmt.Sprintf("the topic %s is more than a minute behind", topic.Name))
		}
	}
	if now.Sub(v.CommitsAsOf) > MaxLag {
		reasons = append(reasons, "the commits are more than a minute behind")
	}
	if len(reasons) == 0 && !HasErrors(v.Findings) {
		return nil
	}
	var causes []Problem // the warnings that explain the lag
	for _, p := range v.Problems {
		if p.Severity == Warning && slices.Contains([]Kind{Unknown, TransactionOpen, CommitsHeld, CommitsSkipped}, p.Kind) {
			causes = append(causes, p)
		}
	}
	return joinReasons(reasons, slices.Concat(errorsOf(v.Findings), FindingsOf(causes)))
}

// joinReasons returns an error with all reasons and findings, or nil if there are none.
func joinReasons(reasons []string, findings []Finding) error {
	for _, f := range findings {
		reasons = append(reasons, f.Subject+": "+f.Message)
	}
	if len(reasons) == 0 {
		return nil
	}
	return errors.New(strings.Join(reasons, "; "))
}

// Counts are the numbers of errors, of differences, and of topics and groups with problems. A topic has vanished if the
// source has deleted it, and a group is skipped if its commits are not copied.
type Counts struct{ Errors, Differences, StaleTopics, VanishedTopics, UnknownTopics, UnknownGroups, SkippedGroups int }

// Count returns the counts at the time now. If the verdict is older than MaxLag by then, all topics count as unknown.
func (v *Verdict) Count(now time.Time) Counts {
	// oneIfAny returns 1 if there is a warning or an error of a kind, and otherwise 0.
	oneIfAny := func(problems []Problem, kind Kind) int {
		return min(1, count(problems, func(p Problem) bool { return p.Kind == kind && p.Severity != silent }))
	}
	counts := Counts{
		Errors:         len(errorsOf(v.Findings)),
		Differences:    count(v.Problems, func(p Problem) bool { return p.Kind == DeletedOnSource || p.Kind == Differs }),
		VanishedTopics: count(v.Problems, func(p Problem) bool { return p.Kind == DeletedOnSource }),
	}
	for _, topic := range v.Topics {
		counts.StaleTopics += oneIfAny(topic.Problems, Stale)
		counts.UnknownTopics += oneIfAny(topic.Problems, Unknown)
	}
	for _, group := range v.Groups {
		counts.UnknownGroups += oneIfAny(group.Problems, Unknown)
		counts.SkippedGroups += oneIfAny(group.Problems, CommitsSkipped)
	}
	if now.Sub(v.ObservedAt) > MaxLag {
		counts.UnknownTopics = len(v.Topics)
	}
	return counts
}

func count[T any](all []T, counts func(T) bool) (n int) {
	for _, item := range all {
		if counts(item) {
			n++
		}
	}
	return n
}
