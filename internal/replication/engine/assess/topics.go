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
	// Lag is the number of source offsets that are left to copy, and DeletedBeforeCopy the number that the source
	// deleted before they were copied.
	Lag               int64     `json:"lag"`
	DeletedBeforeCopy int64     `json:"deleted_before_copy"`
	Detail            string    `json:"detail"`
	Problems          []Problem `json:"problems,omitempty"`

	// Finished says that the copy is open to producers.
	Finished bool `json:"-"`
	// RecordsAsOf is the time up to which the target has all of the source's records. It is zero if that is unknown.
	// SourceEnds are the log end offsets that the source had then.
	RecordsAsOf time.Time `json:"-"`
	SourceEnds  []int64   `json:"-"`
	// CommitsAsOf is the time up to which the target has the commits for this topic. It is set only in a verdict
	// without the source; any other has Verdict.CommitsAsOf.
	CommitsAsOf time.Time `json:"-"`
	// SafeRetention are the retention configs with which the target would delete nothing that the source keeps.
	SafeRetention cluster.Configs `json:"-"`

	// hiddenBySource is true if the source does not describe the topic, and so omits the groups' offsets for it too.
	hiddenBySource bool
	// recordsDiffer is true if a comparison has found records that differ, so that RecordsAsOf must stay zero.
	recordsDiffer bool
	// stored is the topic's entry in the state. If the next verdict sees another pointer, the topic is being copied again.
	stored *state.Topic
	// nextMark is the mark that the copy has to reach before RecordsAsOf advances.
	nextMark *topicMark
	// activity is what the snapshots so far have shown of the topic's producers.
	activity activity
}

// add adds a problem. Its subject is the name of a partition, or t itself if it is about the whole topic.
func (t *Topic) add(kind Kind, severity Severity, subject fmt.Stringer, format string, args ...any) {
	t.Problems = append(t.Problems, newProblem(kind, severity, subject.String(), format, args...))
}

func (t *Topic) addProblem(p Problem) { t.Problems = append(t.Problems, p) }

// String returns the topic's name.
func (t *Topic) String() string { return t.Name }

// Has reports whether the topic has a problem of one of some kinds that is not accepted.
func (t *Topic) Has(kinds ...Kind) bool {
	_, found := t.first(kinds)
	return found
}

// topicsHaving returns the result of Has for every topic, by name. It is computed once for all groups. A topic has a
// problem for each group that is behind, so calling Has for each group would take quadratic time, during which no
// record is copied.
func topicsHaving(topics []Topic, kinds ...Kind) map[string]bool {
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

// WhyNotFinish returns the main reason not to finish the topic, if there is one.
func (t *Topic) WhyNotFinish() (p Problem, refused bool) { return t.first(byPriority) }

// unreliableKinds are the kinds of problems with which a copy may lack records below the offset that it has reached.
var unreliableKinds = []Kind{Recreated, Blocked, Stopped, Stale, Unknown}

const (
	stoppedPrefix = "stopped: "
	staleKeys     = "the source has removed tombstones before they were copied, or has lost copied records, so the target may keep keys or values that the source no longer has"
	keysUnknown   = "the source has compacted offsets before they were copied, and a run has yet to compare the keys of both sides"
)

// WhyBlocked says why a topic cannot be copied until an operator acts, or is empty.
func WhyBlocked(t *observe.Topic) string {
	switch {
	case t.RecreatedOnSource() && t.Promoted():
		return "the source topic was deleted and recreated after the promotion"
	case t.RecreatedOnSource():
		return "the source topic was deleted and recreated; " + observe.SaveAndRecopyAdvice
	case !t.KnownOnBothSides(), t.Stored != nil, !t.Target.Present():
		return "" // the cases below are about a topic that is known to exist on the target, and is not a copy
	case !t.SameOffsets() && t.TargetOffsetCount > 0:
		return fmt.Sprintf("the target topic already holds data (%d offsets); delete it there, or exclude it", t.TargetOffsetCount)
	case t.SameOffsets() && !t.ActualMirrorSource.Present():
		return "the target topic exists, and is not a mirror; delete it there, or exclude it"
	// If the two are equal, this is the right mirror, although the state lacks it: a run was killed just after creating
	// it.
	case t.MirrorSource != t.ActualMirrorSource.Value:
		return fmt.Sprintf("the target topic is a mirror of %s, not of %s; delete it there, or exclude it", t.ActualMirrorSource.Value, t.MirrorSource)
	}
	return ""
}

// Copyable reports whether a run may work on a topic.
func Copyable(t *observe.Topic) bool { return t.KnownOnBothSides() && WhyBlocked(t) == "" }

// assessTopic fills in the verdict on a topic.
func (a *assessor) assessTopic(t *observe.Topic, v *Topic) {
	a.checkIdentity(t, v)
	for _, p := range t.Partitions {
		if copied := p.Stored(); copied != nil {
			v.Records += copied.RecordCount
			a.checkContents(p.Name, copied, v)
		}
		if Copyable(t) {
			a.checkStopCause(p, v)
			a.checkPosition(p, v)
			a.checkFirstRecordsLost(p, v)
		}
	}
	v.adviseSavingOnlyCopy()
	if a.SameOffsets && !t.Finished() {
		a.checkReaders(v)
	}
	a.checkRetention(t, v) // would the source's limits delete records from the finished copy?
	a.checkProducersQuiet(t, v)
	// Mark the problems that the operator has named in --accept, if their kind allows that.
	for i, p := range v.Problems {
		if slices.Contains(AcceptableKinds, string(p.Kind)) && slices.Contains(a.Options.AcceptedKinds, string(p.Kind)) {
			v.Problems[i].Accepted = true
			v.Problems[i].Severity = Warning
		}
	}
	v.Lag = t.Lag()
	a.setRecency(t, v) // sets v.RecordsAsOf
	a.setState(t, v)
}

// checkIdentity adds the problems of the topic as a whole: that a side does not describe it, that the source has
// recreated it, that the target has another topic of its name, or that a run has failed to prepare it.
func (a *assessor) checkIdentity(t *observe.Topic, v *Topic) {
	obstacle := WhyBlocked(t)
	switch {
	case !t.Source.Known():
		v.addProblem(a.unknownProblem(t.Name, "the source does not say whether it has this topic", t.Source.Certainty))
		a.hiddenTopics = append(a.hiddenTopics, t.Name)
		v.hiddenBySource = true
	case t.RecreatedOnSource() && t.Promoted():
		v.add(Diverged, Error, v, "%s", obstacle)
	case t.RecreatedOnSource():
		v.add(Recreated, Error, v, "%s", obstacle)
		a.recreatedTopics = append(a.recreatedTopics, t)
	case !t.Target.Known():
		v.addProblem(a.unknownProblem(t.Name, "its copy cannot be described", t.Target.Certainty))
	case !t.ActualMirrorSource.Known():
		v.addProblem(a.unknownProblem(t.Name, "its configs on the target cannot be read", t.ActualMirrorSource.Certainty))
	case obstacle != "":
		v.add(Blocked, Error, v, "%s", obstacle)
	case !t.SourceConfigs.Known() && !t.Finished():
		v.addProblem(a.unknownProblem(t.Name, "its configs cannot be read", t.SourceConfigs.Certainty))
	}
	// A command also shows the problem that the last run has stored about the topic. It may have been repaired since,
	// so it counts only until the copy has reached the source's end, and if no other problem explains the lag.
	stored, failed := a.storedProblem(t.Name)
	if failed && !t.ReachedSourceEnd() && !v.Has(unreliableKinds...) {
		v.add(storedKind(stored, Blocked), "", v, "%s", storedMessage(stored))
	}
	// A run's own errors about the topic block it too. They are findings already, so these problems get no severity.
	for _, f := range a.run.Findings {
		if f.Severity == Error && f.Subject == t.Name {
			v.add(Blocked, "", v, "%s", f.Message)
		}
	}
}

// checkContents adds the problems that runs have stored about the records of one partition: offsets that the source
// deleted before they were copied, records or keys that differ, and a comparison that has failed. Here p is the
// partition's entry in the state, not an observation, and v.stored is the topic's entry.
func (a *assessor) checkContents(name cluster.Partition, p *state.Partition, v *Topic) {
	// Purged offsets are no loss, because an application deleted them after all groups had read them, as Kafka Streams
	// does.
	if lost := p.DeletedBeforeCopy - v.stored.PurgedCount(name.Index); lost > 0 {
		v.DeletedBeforeCopy += lost
		v.add(Notice, Warning, name, "the source deleted %d offsets before they were copied", lost)
	}
	mismatch := v.stored.Notes[state.MismatchNote(name.Index)] // how a comparison has found the records to differ, or ""
	// Keys that are stale, or have yet to be compared, are only a warning once the topic is finished, because it cannot
	// be copied again then.
	switch {
	case mismatch != "" && v.Finished:
		v.add(Notice, Warning, name, "%s", mismatch)
	case mismatch != "":
		remedy := observe.SaveAndRecopyAdvice
		if observe.OnlyTargetLacks(mismatch) { // the copy has nothing that the source lacks, so it need not be saved
			remedy = observe.RecopyAdvice
		}
		v.add(Stale, Error, name, "%s; %s", mismatch, remedy)
		v.recordsDiffer = true
	case p.HasStaleKeys && v.Finished:
		v.add(Stale, Warning, name, "%s; correct those keys on the target, and use --accept stale", staleKeys)
	case p.HasStaleKeys:
		v.add(Stale, Error, name, "%s; %s", staleKeys, observe.SaveAndRecopyAdvice)
	case p.KeysUnknown() && (v.Finished || a.TargetOnly): // no run will check the keys any more
		v.add(Stale, Warning, name, "the source compacted offsets before they were copied, so the target may keep keys that the source has deleted")
	case p.KeysUnknown():
		v.add(Unknown, Warning, name, keysUnknown)
	}
	reason := v.stored.Notes[state.ComparisonErrorNote(name.Index)] // why a comparison has failed, or ""
	if reason == "" {
		return
	}
	// The failure is only a warning if no run will try again, or if the operator has accepted a stale copy.
	if v.Finished || a.TargetOnly || slices.Contains(a.Options.AcceptedKinds, string(Stale)) {
		v.add(Notice, Warning, name, "its records could not be compared with the source's: %s", reason)
	} else {
		v.add(Unknown, Error, name, "its records cannot be compared: %s; a following run keeps trying; if the source is damaged, %s, or finish with --accept stale; only if the target is, %s",
			reason, observe.SaveAdvice, observe.RecopyAdvice)
	}
}

// checkStopCause adds a problem if a partition cannot be copied any further, or if it is unknown whether it can. The
// cause may be a lost tail, or records that another producer has written to the copy. p.StopCause is the result of
// checking for one now. copied.StopReason describes one that a run has found and stored, which is final.
func (a *assessor) checkStopCause(p *observe.Partition, v *Topic) {
	copied := p.Stored()
	subject := p.Name.String()
	switch {
	case copied != nil && copied.StopReason != "":
		// A text from an earlier release may advise deleting the copy.
		v.add(Stopped, Error, p.Name, stoppedPrefix+"%s", observe.WithSaveAdvice(copied.StopReason))
	case !p.SourceBounds.Known():
		v.addProblem(a.unknownProblem(subject, "its offsets cannot be listed", p.SourceBounds.Certainty))
	case !p.TargetBounds.Known():
		v.addProblem(a.unknownProblem(subject, "its offsets cannot be listed", p.TargetBounds.Certainty))
	case copied == nil: // it has not begun, and so cannot have stopped
	case p.StopCause.Err != nil:
		v.addProblem(a.unknownProblem(subject, "", p.StopCause.Certainty))
	case !p.StopCause.Known():
		v.add(Unknown, "", p.Name, "it has yet to be checked for truncation")
	case p.StopCause.Present():
		a.addStopCause(p, v)
	}
	// As in checkIdentity, a command also shows the problem that the last run has stored, as Retrying or else Stopped.
	// It counts only while records are left to copy, and no problem above explains that.
	stored, failed := a.storedProblem(subject)
	if !failed || copied == nil || copied.StopReason != "" || p.StopCause.Present() {
		return
	}
	if copied.SourcePosition < p.SourceBounds.Value.LastStable {
		v.add(storedKind(stored, Stopped), "", p.Name, "%s", storedMessage(stored))
	}
}

// addStopCause adds the problem for a partition's stop cause. Records that another producer has written to the target
// are harmless if the topic was copied completely before them, and is finished or being finished.
func (a *assessor) addStopCause(p *observe.Partition, v *Topic) {
	afterCompleteCopy := errors.Is(p.StopCause.Value, observe.ErrForeignRecords) && p.Topic.ReachedSourceEnd()
	switch {
	case afterCompleteCopy && p.Topic.Finished():
		return // its producers are meant to write there
	case afterCompleteCopy && a.run.Finishing:
		v.add(Notice, Warning, p.Name, "%v, after the last copied record", p.StopCause.Value)
	default:
		v.add(Stopped, Error, p.Name, stoppedPrefix+"%v", p.StopCause.Value)
	}
}

// checkPosition compares how far a partition is copied with the source's log end offset. It adds a problem if records
// are left to copy, producers still write to the source, or a transaction is open there.
func (a *assessor) checkPosition(p *observe.Partition, v *Topic) {
	if !p.SourceBounds.Present() {
		return
	}
	from := p.SourceBounds.Value
	var copiedTo int64
	if p.Stored() != nil {
		copiedTo = p.Stored().SourcePosition
	}
	if p.Topic.Promoted() {
		if from.End > copiedTo {
			v.add(Diverged, Error, p.Name, "the source has received records that the promoted topic lacks: offsets %d to %d of partition %d", copiedTo, from.End-1, p.Name.Index)
		}
		return
	}
	// A mirror whose log start offset is above the source's lacks records that the source still has.
	start := p.TargetBounds.Value.Start
	if a.SameOffsets && p.Stored() != nil && from.Start < start && start <= from.End {
		v.add(Notice, Warning, p.Name, "the target has deleted the offsets %d to %d, which the source has; trim them there, or %s", from.Start, start-1, observe.RecopyAdvice)
	}
	// If the source's log end offset has changed since the earlier snapshot, producers still write there.
	if a.EarlierSnapshot != nil {
		var before observe.Fact[cluster.Bounds] // a new partition was empty
		if earlier := a.EarlierSnapshot.Partition(p.Name); earlier != nil {
			before = earlier.SourceBounds
		}
		if before.Value.End != from.End {
			v.add(ProducersActive, "", p.Name, "the source is still receiving records; stop its producers")
		}
	}
	switch {
	case p.WaitsForTransaction:
		severity := Error
		if a.run.Following || a.run.QuietRule != nil { // the run goes on, or waits to finish, and so copies the rest later
			severity = Warning
		}
		v.add(TransactionOpen, severity, p.Name, "%s", OpenTransactionMessage(from))
	case p.HasOpenTransaction():
		v.add(TransactionOpen, "", p.Name, "%s", OpenTransactionMessage(from))
	case !p.ReachedSourceEnd():
		v.add(RecordsBehind, "", p.Name, "the source is still receiving records, or a run has yet to copy them")
	}
}

// OpenTransactionMessage describes a partition in which a transaction is open.
func OpenTransactionMessage(b cluster.Bounds) string {
	return fmt.Sprintf("a transaction is open on the source, so the %d offsets from %d on cannot be read until it ends", b.End-b.LastStable, b.LastStable)
}

// checkReaders adds a problem for each group that keeps a mirror from being promoted. No run copies a topic's commits
// after its promotion, so its groups must have stopped on the source, and the target must have their last commits.
func (a *assessor) checkReaders(v *Topic) {
	if a.GroupListing.Err != nil { // the list of groups may be incomplete
		v.add(CommitsBehind, "", v, "the groups cannot be listed")
	}
	if c, exists := a.commitsToRemove[v.Name]; exists {
		v.add(CommitsBehind, "", v, "the source has deleted %v, which the target still has", c)
	}
	for _, g := range a.readersOf[v.Name] {
		switch {
		case a.activeOnSource[g.Name]:
			v.add(ConsumersActive, "", v, "the group %s is active on the source; stop its consumers, or use --exclude-groups", g.Name)
		case !g.ActiveOnTarget() && !g.FullyCopied(): // an active group needs no commits from the source
			v.add(CommitsBehind, "", v, "the target lacks the last commits of the group %s", g.Name)
		}
	}
	for _, g := range a.readersOf[anyTopic] { // unknown groups, which may read any topic
		v.add(CommitsBehind, "", v, "the group %s cannot be copied", g.Name)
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
	{ProducersActive, "live", "producers still write to the source"},
	{TransactionOpen, "live", "a transaction is open on the source"},
}

// setState derives State, Detail and Safe from the topic's problems.
func (a *assessor) setState(t *observe.Topic, v *Topic) {
	for _, s := range stateOfKind {
		if !v.Has(s.kind) {
			continue
		}
		if t.Stored == nil && s.state == "live" { // "not started" says more
			continue
		}
		v.State, v.Detail = s.state, s.detail
		if s.detail == "" {
			v.Detail = v.describe(s.kind)
		}
		return
	}
	connect := slices.Contains(a.ConnectTopics, t.Name) // an internal topic of Connect or a schema registry
	workers := a.GroupListing.Value.ActiveConnectGroup
	switch {
	case t.Stored == nil:
		v.State = "not started"
	case v.Has(RecordsBehind):
		v.State = "copying"
	case t.Stored.Finished && !t.Stored.FullyFinished:
		v.State, v.Detail = "finishing", "it does not have the source's configs yet; run finish again"
	case connect && workers != "":
		v.State, v.Detail = "live", "the Connect workers of the group "+workers+" still run on the source"
	case t.Stored.Finished:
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
