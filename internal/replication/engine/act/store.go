package act

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// minAdvance keeps the state topic small. The time up to which a mirror is complete is stored again only once it has
// advanced by this many review intervals, which is 4 seconds by default.
const minAdvance = 2

// recorder writes the results of reviews to the state. The status and promote commands run in other processes, often
// after the source has become unreachable, and learn from it which errors the run had and how recent the copy was.
type recorder struct{ env *environment }

// storeVerdict appends the parts of a verdict that differ from the state.
func (r recorder) storeVerdict(
	ctx context.Context, snapshot *observe.Snapshot, verdict *assess.Verdict, comparedAllSettings bool,
) error {
	entries := r.problemEntries(snapshot, verdict)
	entries = append(entries, r.recencyEntries(snapshot, verdict)...)
	// This note lists the topics and other things that the operator has excluded from the copy. The finish command must
	// not replace that list with what its own options exclude.
	if r.env.kind.is(mirrorOnce | mirroring) {
		exclusions := strings.Join(verdict.Exclusions, "\n")
		entries = append(entries, snapshot.State.EntriesToSetNote(state.NoTopic, state.ExclusionsNote, exclusions)...)
	}
	// When a mirror's source loses its tail, the run sets LostTailNote. The source may have been restored from a backup,
	// so the run then stops changing access and moving commits back. It reports the lost tail, and each change that it
	// holds back, as an error. If a complete review finds no error, neither is left, and the note can be cleared.
	completeAndClean := comparedAllSettings && snapshot.AllGroupsKnown() && !assess.HasErrors(verdict.Findings)
	if r.env.kind.is(mirroring) && completeAndClean {
		entries = append(entries, snapshot.State.EntriesToSetNote(state.NoTopic, state.LostTailNote, "")...)
	}
	return r.env.pair.StateLog.Append(ctx, entries...)
}

// recencyEntries returns the entries that store how recent the records and commits of each mirror are. They also
// name the groups that have switched, which means that their consumers now read the topic on the target.
func (r recorder) recencyEntries(snapshot *observe.Snapshot, verdict *assess.Verdict) (entries []state.Entry) {
	switched := switchedGroupsByTopic(snapshot)
	for i, topic := range snapshot.Topics {
		if isUpdatableMirror(snapshot, topic) {
			entries = append(entries, r.recordsAsOfEntries(topic, &verdict.Topics[i])...)
			entries = append(entries, r.commitStatusEntries(topic, verdict.CommitsAsOf, switched[topic.Name])...)
		}
	}
	return entries
}

// recordsAsOfEntries returns the entries that store how recent the records of a mirror are. For example, they say that
// the mirror has all that its source held at 10:00, and that partition 0 ended at offset 500 then.
func (r recorder) recordsAsOfEntries(topic *observe.Topic, verdict *assess.Topic) (entries []state.Entry) {
	storedAsOf := time.UnixMilli(topic.Stored.RecordsAsOfMs)
	storedIsWrong := isAheadOfClock(topic.Stored.RecordsAsOfMs)
	if storedIsWrong && verdict.RecordsAsOf.IsZero() {
		return []state.Entry{&state.RecordsAsOf{Topic: topic.Name}} // unknown
	}
	if !storedIsWrong && verdict.RecordsAsOf.Sub(storedAsOf) < minAdvance*r.env.Interval {
		return nil
	}
	for index, end := range verdict.SourceEnds {
		partition := topic.Partitions[index]
		if partition.Stored() != nil && partition.Stored().ConfirmedEnd != end {
			entries = append(entries, &state.ConfirmedEnd{Partition: partition.Name, End: end})
		}
	}
	return append(entries, &state.RecordsAsOf{Topic: topic.Name, UnixMs: verdict.RecordsAsOf.UnixMilli()})
}

// commitStatusEntries returns the entry which stores that a mirror has the commits that its source had at the time
// asOf, except for the groups that have switched to the target.
func (r recorder) commitStatusEntries(topic *observe.Topic, asOf time.Time, switchedGroups []string) []state.Entry {
	stored := topic.Stored.CommitStatus
	if isAheadOfClock(stored.AsOfMs) {
		return []state.Entry{&state.CommitStatus{Topic: topic.Name, AsOfMs: max(0, asOf.UnixMilli()), SwitchedGroups: switchedGroups}}
	}
	asOfMs := max(stored.AsOfMs, asOf.UnixMilli())
	barelyAdvanced := asOfMs-stored.AsOfMs < minAdvance*r.env.Interval.Milliseconds()
	if barelyAdvanced && slices.Equal(switchedGroups, stored.SwitchedGroups) {
		return nil
	}
	return []state.Entry{&state.CommitStatus{Topic: topic.Name, AsOfMs: asOfMs, SwitchedGroups: switchedGroups}}
}

// isAheadOfClock reports whether a stored time lies in the future, and so comes from a clock that was ahead. A stored
// time normally only advances. But a wrong one must be overwritten, even if the right time is unknown, because it would
// look true once the clock has reached it.
func isAheadOfClock(storedMs int64) bool { return storedMs > time.Now().UnixMilli() }

// storeSourceSummary stores what the promote command needs to know of the source: the quotas that the target lacks, and
// the ACLs that are held back or that the source has deleted. If the ACLs or quotas could not be read, their stored list stays.
func (r recorder) storeSourceSummary(ctx context.Context, snapshot *observe.Snapshot, settings observe.Settings) error {
	if err := r.env.pair.StateLog.Append(ctx, settings.ACLs.Value.EntriesToTrack(r.env.pair)...); err != nil {
		return err
	}
	updated := snapshot.State.SourceSummary
	if r.env.kind.is(replica) { // a replica sets all quotas itself
		updated.MissingQuotas = nil
	} else if settings.Quotas.Known() {
		updated.MissingQuotas = state.QuotasOf(settings.Quotas.Value.MissingOnTarget)
	}
	if settings.ACLs.Known() {
		updated.DeletedACLs = settings.ACLs.Value.DescribeOnlyOnTarget()
	}
	if reflect.DeepEqual(updated, snapshot.State.SourceSummary) {
		return nil
	}
	return r.env.pair.StateLog.Append(ctx, &updated)
}

// storeDeletedTopics stores which topics the source has deleted, and perhaps recreated. Commits no longer wait for the
// copies of those topics. So if an application keeps its state in one, its copied commits may get ahead of that state.
// The promote command has to warn of that without the source, which can be lost at any time.
func (r recorder) storeDeletedTopics(ctx context.Context, snapshot *observe.Snapshot) error {
	updated := snapshot.State.SourceSummary
	updated.DeletedTopics = deletedTopics(snapshot)
	if slices.Equal(updated.DeletedTopics, snapshot.State.SourceSummary.DeletedTopics) {
		return nil
	}
	return r.env.pair.StateLog.Append(ctx, &updated)
}

// deletedTopics returns the names of the copies whose source topic has been deleted, and perhaps recreated. It is not
// enough that the source does not list a topic, because an ACL may hide it.
func deletedTopics(snapshot *observe.Snapshot) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(snapshot.State.Topics)) {
		source, listed := snapshot.SourceMetadata.Topics[name]
		recreated := listed && source.ID != snapshot.State.Topics[name].SourceID
		stillGone := !listed && slices.Contains(snapshot.State.SourceSummary.DeletedTopics, name)
		provenGone := slices.Contains(snapshot.DeletedOnSource, name)
		if recreated || stillGone || provenGone {
			names = append(names, name)
		}
	}
	return names
}
