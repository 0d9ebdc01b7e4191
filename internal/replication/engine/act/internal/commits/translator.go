package commits

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// translator decides which commits are due for translated copies. To translate a source offset is to look up the target
// offset of the same record in the state topic.
//
// An offset can be translated only once the copy has reached it, and a consumer at the end of a busy topic is always
// ahead. Say that one sync reads the commit 100 while the copy is at 90, and the next reads 200 while it is at 190.
// The group would never get a commit. So the translator remembers 100, and the second sync commits that.
type translator struct {
	stateLog *state.Log // the state topic
	// aheadOfCopy has the commits that the next sync tries to translate again.
	aheadOfCopy map[observe.GroupPartition]datedCommit
	// lastSyncBeganAt is when the last sync began to read the source. It is zero, meaning unknown, if that sync could
	// not read or commit some group.
	lastSyncBeganAt time.Time
}

// datedCommit is a commit of the source, together with a time at which the source had it.
type datedCommit struct {
	source kadm.Offset
	asOf   time.Time
}

// toCommit returns the Offset with which to make this commit on the target, at targetOffset. Its other fields come from
// present, which is the snapshot's Offset for the same group and partition.
func (d datedCommit) toCommit(present observe.Offset, targetOffset int64) observe.Offset {
	commit := present
	commit.Source = d.source
	commit.Translated = targetOffset
	commit.TargetAsOf = d.asOf
	return commit
}

// due returns, for each group, the commits that the target lacks and that can be translated. It remembers the others
// for the next sync.
func (t *translator) due(ctx context.Context, groups []*observe.Group) (commitsByGroup, error) {
	remembered := t.aheadOfCopy
	t.aheadOfCopy = map[observe.GroupPartition]datedCommit{}
	due := commitsByGroup{}
	for _, group := range groups {
		for i := range group.Offsets {
			commit, err := t.newestReached(ctx, group, &group.Offsets[i], remembered)
			if err != nil {
				return nil, err
			}
			if commit != nil && !commit.NeedsNoCommit() {
				due[group] = append(due[group], *commit)
			}
		}
	}
	return due, nil
}

// newestReached returns the commit that the target should have for one group and partition, or nil if there is none
// yet. The first choice is the source's present commit, and the second is the one that the last sync has remembered.
// If it learns how recent the target's commit is, it notes that in present.
func (t *translator) newestReached(
	ctx context.Context, group *observe.Group, present *observe.Offset, remembered map[observe.GroupPartition]datedCommit,
) (*observe.Offset, error) {
	presentIsReached := present.Translated >= 0
	if presentIsReached {
		return present, nil
	}
	key := observe.GroupPartition{Group: group.Name, Partition: present.Partition}
	readAt := group.Since
	t.aheadOfCopy[key] = datedCommit{source: present.Source, asOf: readAt}

	earlier, wasAhead := remembered[key]
	if !wasAhead {
		// The last sync left no commit waiting, so the target has the one that the source had at that time.
		present.TargetAsOf = t.lastSyncBeganAt
		return nil, nil
	}
	groupWasReset := earlier.source.At > present.Source.At // committing the earlier one would make the group skip records
	if groupWasReset || !present.PartitionHasCopy {
		return nil, nil
	}
	translated, earlierIsReached, err := t.stateLog.Translate(ctx, present.Partition, earlier.source.At)
	if err != nil || !earlierIsReached {
		t.aheadOfCopy[key] = earlier // keep waiting for the earlier commit, which the copy will reach first
		return nil, err
	}
	commit := earlier.toCommit(*present, translated)
	if commit.NeedsNoCommit() { // the target has the earlier commit already, and so is as recent as that
		present.TargetAsOf = earlier.asOf
	}
	return &commit, nil
}

// syncEnded is called after each sync, with the number of groups whose commits failed with a permanent error.
func (t *translator) syncEnded(snapshot *observe.Snapshot, refusedCount int) {
	t.lastSyncBeganAt = time.Time{}
	if refusedCount == 0 && snapshot.AllGroupsKnown() {
		t.lastSyncBeganAt = snapshot.BeganAt
	}
}
