package commits

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// translator decides which commits are due if offsets are translated.
//
// An offset can be translated only once the copy has reached it, and a consumer at the end of a busy topic is always
// ahead. Say that one sync reads the commit 100 while the copy is at 90, and the next reads 200 while it is at 190.
// The group would never get a commit. So the translator remembers 100, and the second sync commits that.
type translator struct {
	log *state.Log
	// ahead holds the source offsets that the copy had not reached.
	ahead map[observe.GroupPartition]aheadOffset
	// readAt is the time of the last sync, or zero if that has missed a group.
	readAt time.Time
}

// aheadOffset is a source offset that was read at a time.
type aheadOffset struct {
	kadm.Offset
	readAt time.Time
}

// due returns the offsets that must be committed, and remembers those that are ahead.
func (t *translator) due(ctx context.Context, groups []*observe.Group) (map[*observe.Group][]observe.Offset, error) {
	due, earlier := map[*observe.Group][]observe.Offset{}, t.ahead
	t.ahead = map[observe.GroupPartition]aheadOffset{}
	for _, g := range groups {
		for i := range g.Offsets {
			o, err := t.reached(ctx, g, &g.Offsets[i], earlier)
			if err != nil {
				return nil, err
			}
			if o != nil && !o.Copied() {
				due[g] = append(due[g], *o)
			}
		}
	}
	return due, nil
}

// reached returns the present offset if the copy has reached it, or else an earlier one that it has, or nil.
func (t *translator) reached(ctx context.Context, g *observe.Group, present *observe.Offset, remembered map[observe.GroupPartition]aheadOffset) (*observe.Offset, error) {
	if present.Translated >= 0 {
		return present, nil
	}
	key := observe.GroupPartition{Group: g.Name, Partition: present.Partition}
	t.ahead[key] = aheadOffset{present.Source, g.Since}
	earlier, noted := remembered[key]
	if !noted { // the last sync has left it up to date
		present.AsOf = t.readAt
		return nil, nil
	}
	if earlier.At > present.Source.At || !present.Begun {
		return nil, nil
	}
	translated, reached, err := t.log.Translate(ctx, present.Partition, earlier.At)
	if err != nil || !reached {
		t.ahead[key] = earlier
		return nil, err
	}
	o := *present
	o.Source, o.AsOf = earlier.Offset, earlier.readAt
	o.Translated = translated
	if o.Copied() {
		present.AsOf = o.AsOf
	}
	return &o, nil
}

// synced notes the end of a sync that began at a time. whole says that it has missed no group.
func (t *translator) synced(began time.Time, whole bool) {
	t.readAt = time.Time{}
	if whole {
		t.readAt = began
	}
}
