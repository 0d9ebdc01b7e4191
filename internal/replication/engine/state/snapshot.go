package state

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// snapshot begins a record whose other entries add up to the whole state, so that the records before it can be deleted.
// Only a Log that has missed those records applies it. A migration with translated offsets has no snapshots, because
// its offset map is in the earlier records.
type snapshot struct {
	claim     Claim
	claimedAt int64 // the offset of the claim's own record
}

func (*snapshot) kind() byte { return 19 }
func (e *snapshot) fields(c *codec) {
	e.claim.SameOffsets = true
	e.claim.fields(c)
	c.int(&e.claimedAt)
}

func (e *snapshot) apply(s *State, at position) error {
	*s = State{Claim: e.claim, claimed: position{e.claimedAt, at.generation}}
	return nil
}

// entries returns the content of a snapshot's record.
func (s *State) entries() []Entry {
	all := []Entry{&snapshot{s.Claim, s.claimed.offset}, &s.SourceSummary}
	for name, t := range s.Topics {
		all = append(all, &Adopt{name, t.SourceID, t.TargetID}, &RecordsAsOf{name, t.RecordsAsOfMs})
		if t.CommitStatus.Topic != "" {
			all = append(all, &t.CommitStatus)
		}
		for index, p := range t.Partitions {
			all = append(all, p.entries(cluster.Partition{Topic: name, Index: index})...)
		}
		all = append(all, &Finish{name, t.Finished, t.FullyFinished})
		all = append(all, noteEntries(name, t.Notes)...)
	}
	for _, p := range s.Problems {
		all = append(all, &p)
	}
	owned := OwnershipEntries(slices.Collect(maps.Keys(s.OwnedKeys)), true)
	return slices.Concat(all, owned, noteEntries(NoTopic, s.Notes))
}

// entries returns the entries that rebuild a mirror's partition in a snapshot.
func (p *Partition) entries(name cluster.Partition) []Entry {
	all := []Entry{
		&Begin{Partition: name, UnixMs: p.BeganAtMs}, &Trimmed{name, p.SkippedBelow, p.DeletedBeforeCopy},
		&ConfirmedEnd{name, p.ConfirmedEnd}, &Stop{name, p.StopReason},
	}
	if p.KeysKnownAtMs != p.BeganAtMs {
		all = append(all, &KeyStatus{name, p.KeysKnownAtMs}) // before Stale, which it would replace
	}
	if p.HasStaleKeys {
		all = append(all, &Stale{name})
	}
	for group, c := range p.commits {
		if c.highest > c.confirmed {
			all = append(all, &Commit{name, group, c.highest, true})
		}
		if c.confirmed >= 0 {
			all = append(all, &Commit{name, group, c.confirmed, true})
		}
		for _, offset := range c.possible {
			all = append(all, &Commit{name, group, offset, false})
		}
		if c.seen >= 0 {
			all = append(all, &Seen{name, group, c.seen})
		}
	}
	return all
}

// minGrowth is the least number of bytes between two snapshots.
const minGrowth = 1 << 20

// DeleteOldEntries keeps the state topic of a migration with mirrors at a small multiple of the state's size. If the
// topic has grown enough, it writes a snapshot. It then deletes only the records before the previous snapshot, so that
// it does not overtake a process that is reading them.
func (l *Log) DeleteOldEntries(ctx context.Context) error {
	previous := l.State.lastSnapshot
	if !l.State.Claim.SameOffsets || l.State.growth < max(minGrowth, 4*previous.size) {
		return nil
	}
	if err := l.append(ctx, l.State.entries(), math.MaxInt); err != nil || previous.offset == 0 {
		return err
	}
	var before kadm.Offsets
	before.AddOffset(l.ref.Topic, 0, previous.offset, -1)
	return l.target.Retry(ctx, func() error {
		deleted, err := l.target.Admin.DeleteRecords(ctx, before)
		return cmp.Or(err, deleted.Error())
	})
}
