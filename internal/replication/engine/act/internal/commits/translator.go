package commits

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file decides which commits are due if offsets are translated. In each sync, Copier calls due before it commits,
// and synced afterwards. To translate a source offset is to look up the target offset of the same record in the state
// topic.

// translator remembers the source's commits that cannot be translated yet.
//
// An offset can be translated only once the copy has reached it, and a consumer at the end of a busy topic is always
// ahead. Say that one sync reads the commit 100 while the copy is at 90, and the next reads 200 while it is at 190.
// The group would never get a commit. So the translator remembers 100, and the second sync commits that.
type translator struct {
	stateLog *state.Log // the state topic
	// ahead has the source's commits that the copy of the records had not reached at the last sync.
	ahead map[observe.GroupPartition]aheadOffset
	// readAt is when the last sync began, and so how recent the commits are that it has left on the target. It is zero
	// if that sync could not read or commit some group.
	readAt time.Time
}

// aheadOffset is a commit of the source that the copy had not reached, and the time when it was read.
type aheadOffset struct {
	kadm.Offset
	readAt time.Time
}

// due returns, for each group, the commits that the target lacks and that can be translated. It remembers the others
// for the next sync.
func (t *translator) due(ctx context.Context, groups []*observe.Group) (map[*observe.Group][]observe.Offset, error) {
	due, earlier := map[*observe.Group][]observe.Offset{}, t.ahead
	t.ahead = map[observe.GroupPartition]aheadOffset{}
	for _, g := range groups {
		for i := range g.Offsets {
			o, err := t.reached(ctx, g, &g.Offsets[i], earlier)
			if err != nil {
				return nil, err
			}
			if o != nil && !o.NeedsNoCommit() {
				due[g] = append(due[g], *o)
			}
		}
	}
	return due, nil
}

// reached returns the commit that the target should have for one group and partition, or nil if there is none yet. The
// first choice is the source's present commit, if the copy has reached it. The second is the commit that the last sync
// has remembered, if the copy has reached that by now.
//
// reached also notes in t.ahead which commit the next sync should try, and updates present.TargetAsOf if the target's
// commit is known to be recent.
func (t *translator) reached(ctx context.Context, g *observe.Group, present *observe.Offset, remembered map[observe.GroupPartition]aheadOffset) (*observe.Offset, error) {
	if present.Translated >= 0 { // the copy has reached it
		return present, nil
	}
	key := observe.GroupPartition{Group: g.Name, Partition: present.Partition}
	t.ahead[key] = aheadOffset{present.Source, g.Since} // Since is when the group was read
	earlier, noted := remembered[key]
	// If nothing is remembered, the group's commit was not ahead at the last sync, which has therefore copied it.
	if !noted {
		present.TargetAsOf = t.readAt
		return nil, nil
	}
	movedBack := earlier.At > present.Source.At // the group was reset, so the earlier commit is obsolete
	if movedBack || !present.PartitionHasCopy {
		return nil, nil
	}
	translated, reached, err := t.stateLog.Translate(ctx, present.Partition, earlier.At)
	if err != nil || !reached {
		t.ahead[key] = earlier // keep waiting for the earlier commit, which the copy will reach first
		return nil, err
	}
	o := *present
	o.Source, o.TargetAsOf = earlier.Offset, earlier.readAt
	o.Translated = translated
	if o.NeedsNoCommit() { // the target has the earlier commit already, and so is as recent as that
		present.TargetAsOf = o.TargetAsOf
	}
	return &o, nil
}

// synced records that a sync has ended. began is when it began, and whole is true if it has read and committed every
// group.
func (t *translator) synced(began time.Time, whole bool) {
	t.readAt = time.Time{}
	if whole {
		t.readAt = began
	}
}
