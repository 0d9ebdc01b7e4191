package assess

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file decides for each topic whether it can be finished, so that its producers can switch to the target. Assess
// calls assessTopic, which runs the checks in turn. In each check, t or p is what was observed, and v is the verdict to
// which the check adds its problems. At the end, setState sums the problems up in the state that the operator sees.
// In the methods of Topic, however, the receiver t is that verdict, and not an observe.Topic.
//
// A problem with the empty severity "" counts against the topic like any other of its kind, but the operator gets no
// warning or error for it. That suits what is normal during a migration, or is already reported in another way.

// Topic says whether a topic's producers can switch.
type Topic struct {
	Name string `json:"name"`
	// State is "not started", "unknown", "blocked", "stopped", "stale", "copying", "live", "copied",
	// "finishing", "finished" or "diverged".
	State   string `json:"state"`
	Safe    bool   `json:"safe"`
	Records int64  `json:"records"`
	// Lag is the number of source offsets that are left to copy, and Deleted the number that the source deleted before
	// they were copied.
	Lag      int64     `json:"lag"`
	Deleted  int64     `json:"deleted_before_copy"`
	Detail   string    `json:"detail"`
	Problems []Problem `json:"problems,omitempty"`

	// Finished says that the copy is open to producers.
	Finished bool `json:"-"`
	// Complete is the time up to which the target has all of the source's records. It is zero if that is unknown.
	// Ends are the log end offsets that the source had then. The method Complete of an observed topic or partition is
	// something else: it reports whether the copy has reached the source's log end offsets in this snapshot.
	Complete time.Time `json:"-"`
	Ends     []int64   `json:"-"`
	// Commits is the time up to which the target has the commits for this topic. It is set only in a verdict without
	// the source; any other has Verdict.Commits.
	Commits time.Time `json:"-"`
	// Limits are the retention configs with which the target would delete nothing that the source keeps.
	Limits cluster.Configs `json:"-"`

	// hidden is true if the source does not describe the topic, and so omits the groups' offsets for it too.
	hidden bool
	// mismatch is true if a comparison has found records that differ, so that Complete must stay zero.
	mismatch bool
	// copy is the topic's entry in the state. If the next verdict sees another pointer, the topic is being copied again.
	copy *state.Topic
	// next is the mark that the copy has to reach before Complete advances.
	next *mark
	// activity is what the snapshots so far have shown of the topic's producers.
	activity activity
}

// add adds a problem. Its subject is the name of a partition, or t itself if it is about the whole topic.
func (t *Topic) add(kind Kind, severity Severity, subject fmt.Stringer, format string, args ...any) {
	t.Problems = append(t.Problems, problem(kind, severity, subject.String(), format, args...))
}

func (t *Topic) addProblem(p Problem) { t.Problems = append(t.Problems, p) }

// String returns the topic's name.
func (t *Topic) String() string { return t.Name }

// Has reports whether the topic has a problem of one of some kinds that is not accepted.
func (t *Topic) Has(kinds ...Kind) bool {
	_, found := t.first(kinds)
	return found
}

// having returns the result of Has for every topic, by name. It is computed once for all groups. A topic has a problem
// for each group that is behind, so calling Has for each group would take quadratic time, during which no record is
// copied.
func having(topics []Topic, kinds ...Kind) map[string]bool {
	has := make(map[string]bool, len(topics))
	for i := range topics {
		has[topics[i].Name] = topics[i].Has(kinds...)
	}
	return has
}

// first goes through kinds in order, and returns a problem of the first kind that the topic has. It skips accepted
// problems, and prefers an error to other problems of the same kind.
func (t *Topic) first(kinds []Kind) (first Problem, found bool) {
	for _, kind := range kinds {
		for _, p := range t.Problems {
			if p.Kind != kind || p.Accepted {
				continue
			}
			moreSevere := p.Severity == Error && first.Severity != Error
			if !found || moreSevere {
				first, found = p, true
			}
		}
		if found {
			break
		}
	}
	return first, found
}

// Refusal returns the main reason not to finish the topic, if there is one.
func (t *Topic) Refusal() (p Problem, refused bool) { return t.first(byPriority) }

// faulty are the kinds of problems with which a copy may lack records below the offset that it has reached.
var faulty = []Kind{Recreated, Blocked, Stopped, Stale, Unknown}

const (
	stoppedPrefix = "stopped: "
	staleKeys     = "the source has removed tombstones before they were copied, or has lost copied records, so the target may keep keys or values that the source no longer has"
	keysUnknown   = "the source has compacted offsets before they were copied, and a run has yet to compare the keys of both sides"
)

// Obstacle says why a topic cannot be copied until an operator acts, or is empty.
//
// A mirror carries the config mirror.source, which names its source topic. t.Mirror is the value that the mirror of t
// must have, or "" if offsets are translated. t.MirrorOf is the value that the target's topic has. A topic is
// Identified if t.MirrorOf is known, and so is whether each side has the topic.
func Obstacle(t *observe.Topic) string {
	switch {
	case t.Recreated() && t.Promoted():
		return "the source topic was deleted and recreated after the promotion"
	case t.Recreated():
		return "the source topic was deleted and recreated; " + observe.SaveAndStartOver
	case !t.Identified(), t.State != nil, !t.Target.Present():
		return "" // the cases below are about a topic that is known to exist on the target, and is not a copy
	case t.Mirror == "" && t.Occupied > 0:
		return fmt.Sprintf("the target topic already holds data (%d offsets); delete it there, or exclude it", t.Occupied)
	case t.Mirror != "" && !t.MirrorOf.Present():
		return "the target topic exists, and is not a mirror; delete it there, or exclude it"
	// If the two are equal, this is the right mirror, although the state lacks it: a run was killed just after creating
	// it.
	case t.Mirror != t.MirrorOf.Value:
		return fmt.Sprintf("the target topic is a mirror of %s, not of %s; delete it there, or exclude it", t.MirrorOf.Value, t.Mirror)
	}
	return ""
}

// Copyable reports whether a run may work on a topic.
func Copyable(t *observe.Topic) bool { return t.Identified() && Obstacle(t) == "" }

// assessTopic fills in the verdict on a topic.
func (a *assessor) assessTopic(t *observe.Topic, v *Topic) {
	a.checkIdentity(t, v)
	for _, p := range t.Partitions {
		if copied := p.Copy(); copied != nil {
			v.Records += copied.Records
			a.checkContents(p.Name, copied, v)
		}
		if Copyable(t) {
			a.checkFault(p, v)
			a.checkPosition(p, v)
			a.checkStart(p, v) // has the source lost its first records?
		}
	}
	v.protectOnlyCopy() // advises saving the copy before deleting it, if the source has lost records
	if a.Same && !t.Finished() {
		a.checkReaders(v)
	}
	a.checkRetention(t, v) // would the source's limits delete records from the finished copy?
	a.checkQuiet(t, v)     // have the producers stopped, or only paused?
	// Mark the problems that the operator has named in --accept, if their kind allows that.
	for i, p := range v.Problems {
		if slices.Contains(Acceptable, string(p.Kind)) && slices.Contains(a.Options.Accept, string(p.Kind)) {
			v.Problems[i].Accepted = true
			v.Problems[i].Severity = Warning
		}
	}
	v.Lag = t.Lag()
	a.setRecency(t, v) // sets v.Complete
	a.setState(t, v)
}

// checkIdentity adds the problems of the topic as a whole: that a side does not describe it, that the source has
// recreated it, that the target has another topic of its name, or that a run has failed to prepare it.
func (a *assessor) checkIdentity(t *observe.Topic, v *Topic) {
	obstacle := Obstacle(t)
	switch {
	case !t.Source.Known():
		v.addProblem(a.unknown(t.Name, "the source does not say whether it has this topic", t.Source.Certainty))
		a.hidden = append(a.hidden, t.Name)
		v.hidden = true
	case t.Recreated() && t.Promoted():
		v.add(Diverged, Error, v, "%s", obstacle)
	case t.Recreated():
		v.add(Recreated, Error, v, "%s", obstacle)
		a.recreated = append(a.recreated, t)
	case !t.Target.Known():
		v.addProblem(a.unknown(t.Name, "its copy cannot be described", t.Target.Certainty))
	case !t.MirrorOf.Known():
		v.addProblem(a.unknown(t.Name, "its configs on the target cannot be read", t.MirrorOf.Certainty))
	case obstacle != "":
		v.add(Blocked, Error, v, "%s", obstacle)
	case !t.Configs.Known() && !t.Finished():
		v.addProblem(a.unknown(t.Name, "its configs cannot be read", t.Configs.Certainty))
	}
	// A command also shows the problem that the last run has stored about the topic. It may have been repaired since,
	// so it counts only until the copy has reached the source's end (t.Complete), and if no other fault explains the lag.
	//
	// kindOf returns Retrying if that run was still retrying, and its second argument if the run had given up. reported
	// returns the stored message, after "the run is retrying: " or "the last run reported: ".
	stored, failed := a.stored(t.Name)
	if failed && !t.Complete() && !v.Has(faulty...) {
		v.add(kindOf(stored, Blocked), "", v, "%s", reported(stored))
	}
	// A run's own errors about the topic block it too. They are findings already, so these problems get no severity.
	for _, f := range a.run.Findings {
		if f.Severity == Error && f.Subject == t.Name {
			v.add(Blocked, "", v, "%s", f.Message)
		}
	}
}

// checkContents adds the problems that runs have stored about the records of one partition: offsets that the source
// deleted before they were copied, records or keys that differ, and a comparison that has failed. Here p
// is the partition's entry in the state, not an observation, and v.copy is the topic's entry.
func (a *assessor) checkContents(name cluster.Partition, p *state.Partition, v *Topic) {
	// p.Deleted counts the offsets that the source deleted before they were copied. Purged counts those of them that
	// are no loss, because an application deleted them after all groups had read them, as Kafka Streams does.
	if lost := p.Deleted - v.copy.Purged(name.Index); lost > 0 {
		v.Deleted += lost
		v.add(Notice, Warning, name, "the source deleted %d offsets before they were copied", lost)
	}
	mismatch := v.copy.Notes[state.MismatchKey(name.Index)] // how a comparison has found the records to differ, or ""
	// p.Stale says that the copy may have keys that the source has deleted, and p.KeysUnknown that this has yet to be
	// checked. Such problems are only warnings once the topic is finished, because it cannot be copied again then.
	switch {
	case mismatch != "" && v.Finished:
		v.add(Notice, Warning, name, "%s", mismatch)
	case mismatch != "":
		remedy := observe.SaveAndStartOver     // the advice to save the copy, delete it and copy the topic again
		if observe.OnlyTargetLacks(mismatch) { // the copy has nothing that the source lacks, so it need not be saved
			remedy = observe.StartOver
		}
		v.add(Stale, Error, name, "%s; %s", mismatch, remedy)
		v.mismatch = true
	case p.Stale && v.Finished:
		v.add(Stale, Warning, name, "%s; correct those keys on the target, and use --accept stale", staleKeys)
	case p.Stale:
		v.add(Stale, Error, name, "%s; %s", staleKeys, observe.SaveAndStartOver)
	case p.KeysUnknown() && (v.Finished || a.TargetOnly): // no run will check the keys any more
		v.add(Stale, Warning, name, "the source compacted offsets before they were copied, so the target may keep keys that the source has deleted")
	case p.KeysUnknown():
		v.add(Unknown, Warning, name, keysUnknown)
	}
	reason := v.copy.Notes[state.UncomparedKey(name.Index)] // why a comparison has failed, or ""
	if reason == "" {
		return
	}
	// The failure is only a warning if no run will try again, or if the operator has accepted a stale copy.
	if v.Finished || a.TargetOnly || slices.Contains(a.Options.Accept, string(Stale)) {
		v.add(Notice, Warning, name, "its records could not be compared with the source's: %s", reason)
	} else {
		v.add(Unknown, Error, name, "its records cannot be compared: %s; a following run keeps trying; if the source is damaged, %s, or finish with --accept stale; only if the target is, %s",
			reason, observe.SaveCopy, observe.StartOver)
	}
}

// checkFault adds a problem if a partition cannot be copied any further, or if it is unknown whether it can. A fault is
// a reason to stop, such as a lost tail, or records that another producer has written to the copy. p.Fault is the
// result of checking for one now. copied.Stopped describes one that a run has found and stored, which is final.
func (a *assessor) checkFault(p *observe.Partition, v *Topic) {
	copied := p.Copy()
	subject := p.Name.String()
	switch {
	case copied != nil && copied.Stopped != "":
		// A text from an earlier release may advise deleting the copy. Cautious adds the advice to save it first.
		v.add(Stopped, Error, p.Name, stoppedPrefix+"%s", observe.Cautious(copied.Stopped))
	case !p.Source.Known():
		v.addProblem(a.unknown(subject, "its offsets cannot be listed", p.Source.Certainty))
	case !p.Target.Known():
		v.addProblem(a.unknown(subject, "its offsets cannot be listed", p.Target.Certainty))
	case copied == nil: // it has not begun, and so has no fault
	case p.Fault.Reason != nil:
		v.addProblem(a.unknown(subject, "", p.Fault.Certainty))
	case !p.Fault.Known():
		v.add(Unknown, "", p.Name, "it has yet to be checked for truncation")
	case p.Fault.Present():
		a.addFault(p, v)
	}
	// As in checkIdentity, a command also shows the problem that the last run has stored, as Retrying or else Stopped.
	// It counts only while records are left to copy, and no fault above explains that.
	stored, failed := a.stored(subject)
	if !failed || copied == nil || copied.Stopped != "" || p.Fault.Present() {
		return
	}
	if copied.Next < p.Source.Value.Stable { // Next is the next source offset to copy
		v.add(kindOf(stored, Stopped), "", p.Name, "%s", reported(stored))
	}
}

// addFault adds the problem for a partition's fault. Records that another producer has written to the target are
// harmless if the topic was copied completely before them, and is finished or being finished.
func (a *assessor) addFault(p *observe.Partition, v *Topic) {
	afterCompleteCopy := errors.Is(p.Fault.Value, observe.ErrForeign) && p.Topic.Complete()
	switch {
	case afterCompleteCopy && p.Topic.Finished():
		return // its producers are meant to write there
	case afterCompleteCopy && a.run.Finishing:
		v.add(Notice, Warning, p.Name, "%v, after the last copied record", p.Fault.Value)
	default:
		v.add(Stopped, Error, p.Name, stoppedPrefix+"%v", p.Fault.Value)
	}
}

// checkPosition compares how far a partition is copied with the source's log end offset. It adds a problem if records
// are left to copy, producers still write to the source, or a transaction is open there.
func (a *assessor) checkPosition(p *observe.Partition, v *Topic) {
	if !p.Source.Present() {
		return
	}
	from := p.Source.Value
	var copiedTo int64
	if p.Copy() != nil {
		copiedTo = p.Copy().Next
	}
	if p.Topic.Promoted() {
		if from.End > copiedTo {
			v.add(Diverged, Error, p.Name, "the source has received records that the promoted topic lacks: offsets %d to %d of partition %d", copiedTo, from.End-1, p.Name.Index)
		}
		return
	}
	// A mirror whose log start offset is above the source's lacks records that the source still has.
	start := p.Target.Value.Start
	if a.Same && p.Copy() != nil && from.Start < start && start <= from.End {
		v.add(Notice, Warning, p.Name, "the target has deleted the offsets %d to %d, which the source has; trim them there, or %s", from.Start, start-1, observe.StartOver)
	}
	// a.Earlier is an older snapshot that the caller has passed for comparison, or nil. If the source's log end offset
	// has changed since then, producers still write there.
	if a.Earlier != nil {
		var before observe.Fact[cluster.Bounds] // a new partition was empty
		if earlier := a.Earlier.Partition(p.Name); earlier != nil {
			before = earlier.Source
		}
		if before.Value.End != from.End {
			v.add(Live, "", p.Name, "the source is still receiving records; stop its producers")
		}
	}
	switch {
	case p.HeldUp: // the run has copied up to a transaction that stays open
		severity := Error
		if a.run.Following || a.run.Wait != nil { // the run goes on, or waits to finish, and so copies the rest later
			severity = Warning
		}
		v.add(Transaction, severity, p.Name, "%s", OpenTransaction(from))
	case p.InTransaction():
		v.add(Transaction, "", p.Name, "%s", OpenTransaction(from))
	case !p.Complete():
		v.add(Behind, "", p.Name, "the source is still receiving records, or a run has yet to copy them")
	}
}

// OpenTransaction describes a partition in which a transaction is open.
func OpenTransaction(b cluster.Bounds) string {
	return fmt.Sprintf("a transaction is open on the source, so the %d offsets from %d on cannot be read until it ends", b.End-b.Stable, b.Stable)
}

// checkReaders adds a problem for each group that keeps a mirror from being promoted. No run copies a topic's commits
// after its promotion, so its groups must have stopped on the source, and the target must have their last commits.
func (a *assessor) checkReaders(v *Topic) {
	if a.Listing.Reason != nil { // the list of groups may be incomplete
		v.add(Commits, "", v, "the groups cannot be listed")
	}
	if c, exists := a.leftovers[v.Name]; exists {
		v.add(Commits, "", v, "the source has deleted %v, which the target still has", c)
	}
	for _, g := range a.readersOf[v.Name] {
		switch {
		case a.onSource[g.Name]:
			v.add(Consumers, "", v, "the group %s is active on the source; stop its consumers, or use --exclude-groups", g.Name)
		case !g.Active() && !g.Copied(): // Active: it is in use on the target, and needs no commits from the source
			v.add(Commits, "", v, "the target lacks the last commits of the group %s", g.Name)
		}
	}
	for _, g := range a.readersOf[anyTopic] { // unknown groups, which may read any topic
		v.add(Commits, "", v, "the group %s cannot be copied", g.Name)
	}
}

// stateOfKind gives the state of a topic that has a problem of a kind. The first entry that applies counts. If its
// detail is empty, the messages of those problems become the detail.
var stateOfKind = []struct {
	kind          Kind
	state, detail string
}{
	{Diverged, "diverged", ""},
	{Recreated, "blocked", ""},
	{Blocked, "blocked", ""},
	{Stopped, "stopped", ""},
	{Stale, "stale", ""},
	{Unknown, "unknown", ""},
	{Retrying, "copying", ""},
	{Live, "live", "producers still write to the source"},
	{Transaction, "live", "a transaction is open on the source"},
}

// setState derives State, Detail and Safe from the topic's problems.
func (a *assessor) setState(t *observe.Topic, v *Topic) {
	for _, s := range stateOfKind {
		if !v.Has(s.kind) {
			continue
		}
		if t.State == nil && s.state == "live" { // "not started" says more
			continue
		}
		v.State, v.Detail = s.state, s.detail
		if s.detail == "" {
			v.Detail = v.describe(s.kind)
		}
		return
	}
	connect := slices.Contains(a.ConnectTopics, t.Name) // an internal topic of Connect or a schema registry
	workers := a.Listing.Value.ConnectWorkers           // a group of Connect workers active on the source, or ""
	switch {
	case t.State == nil:
		v.State = "not started"
	case v.Has(Behind):
		v.State = "copying"
	case t.State.Finished && !t.State.Applied:
		v.State, v.Detail = "finishing", "it does not have the source's configs yet; run finish again"
	case connect && workers != "":
		v.State, v.Detail = "live", "the Connect workers of the group "+workers+" still run on the source"
	case t.State.Finished:
		v.State, v.Safe = "finished", true
	case connect:
		v.State, v.Detail = "copied", ConnectAdvice(a.Snapshot)
	default:
		v.State, v.Safe = "copied", true
	}
}

// describe joins the messages of the topic's problems of one kind. A message that several partitions have appears once,
// as in "partitions 0, 2: ...".
func (t *Topic) describe(kind Kind) string {
	var messages []string
	partitions := map[string][]string{}
	for _, p := range t.Problems {
		if p.Kind != kind {
			continue
		}
		message := strings.TrimPrefix(p.Message, stoppedPrefix)
		if !slices.Contains(messages, message) {
			messages = append(messages, message)
		}
		_, index, isPartition := strings.Cut(p.Subject, "/")
		if isPartition && kind != Diverged { // that message names its partition itself
			partitions[message] = append(partitions[message], index)
		}
	}
	for i, message := range messages {
		if indexes := partitions[message]; len(indexes) == 1 {
			messages[i] = "partition " + indexes[0] + ": " + message
		} else if len(indexes) > 1 {
			messages[i] = "partitions " + strings.Join(indexes, ", ") + ": " + message
		}
	}
	return strings.Join(messages, "; ")
}
