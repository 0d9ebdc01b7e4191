package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// groupSync commits the source's offsets on the target.
//
// Each commit is announced in the state topic. An offset on the target that was never announced
// is thus the group's own, and from then on the group is left alone.
type groupSync struct {
	groups *groups
	// ahead holds source offsets that the copy had not reached. A consumer at the end of a live
	// topic is always ahead, so it gets such an earlier offset once that is reached.
	ahead map[groupPartition]kadm.Offset
	// gate takes the place of ahead for mirrors.
	gate commitGate

	// The outcome of the last sync.
	last   []*group
	inSync int
}

type groupPartition struct {
	group     string
	partition cluster.Partition
}

func (y *groupSync) sync(ctx context.Context, s *survey) error {
	all, err := y.groups.read(ctx, s)
	if err != nil {
		return err
	}
	if y.groups.reportUnmatched(Warning); s.same {
		if err := y.gate.admit(ctx, y.groups, s, all); err != nil {
			return err
		}
	}
	var (
		announced, done []state.Entry
		commits         = map[*group][]groupOffset{}
		ahead           = map[groupPartition]kadm.Offset{}
	)
	for _, g := range all {
		if g.active() {
			y.leave(g)
			continue
		}
		if s.same {
			commits[g] = y.gate.due(s, g)
		} else if commits[g], err = y.due(ctx, g, ahead); err != nil {
			return err
		}
		announced = append(announced, commitEntries(g, commits[g], false)...)
	}
	if err := y.groups.log.Append(ctx, announced...); err != nil {
		return err
	}
	inSync := 0
	for _, g := range slices.DeleteFunc(slices.Clone(all), (*group).active) {
		switch err := y.commit(ctx, s, g, commits[g]); {
		case fatal(ctx, err):
			return err
		case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.IllegalGeneration), errors.Is(err, kerr.RebalanceInProgress), errors.Is(err, kerr.NonEmptyGroup):
			y.leave(g)
			continue
		case err != nil:
			y.groups.findings.update("commit", Finding{Error, g.subject(), fmt.Sprintf("its offsets cannot be committed: %v", err)})
			continue
		}
		if g.noteCommitted(commits[g]); g.copied() {
			inSync++
		}
		done = append(done, commitEntries(g, commits[g], true)...)
	}
	y.ahead, y.inSync, y.last = ahead, inSync, all
	return y.groups.log.Append(ctx, done...)
}

// noteCommitted updates the group's offsets on the target.
func (g *group) noteCommitted(committed []groupOffset) {
	for i := range g.offsets { // both are in the same order
		if o := &g.offsets[i]; len(committed) > 0 && committed[0].partition == o.partition {
			o.target.At, o.target.Metadata, o.given = committed[0].translated, committed[0].source.Metadata, true
			committed = committed[1:]
		}
	}
}

func (y *groupSync) leave(g *group) {
	y.groups.findings.add(Warning, g.subject(), "it is active on the target, so its offsets there are left alone")
}

// due returns the offsets of a group that must be committed, and notes those that are ahead.
func (y *groupSync) due(ctx context.Context, g *group, ahead map[groupPartition]kadm.Offset) (due []groupOffset, err error) {
	for _, o := range g.offsets {
		if key := (groupPartition{g.name, o.partition}); o.translated < 0 {
			earlier, noted := y.ahead[key]
			if ahead[key] = o.source; !noted || earlier.At > o.source.At || !o.begun {
				continue
			}
			translated, reached, err := y.groups.log.Translate(ctx, o.partition, earlier.At)
			if err != nil {
				return nil, err
			}
			if !reached {
				ahead[key] = earlier
				continue
			}
			o.source, o.translated = earlier, translated
		}
		if !o.copied() {
			due = append(due, o)
		}
	}
	return due, nil
}

func commitEntries(g *group, offsets []groupOffset, done bool) (entries []state.Entry) {
	for _, o := range offsets {
		entries = append(entries, &state.Commit{Partition: o.partition, Group: g.name, Offset: o.translated, Done: done})
	}
	return entries
}

// commit commits as an admin tool does, which the target refuses while the group has members.
func (y *groupSync) commit(ctx context.Context, s *survey, g *group, due []groupOffset) error {
	if len(due) == 0 && g.share == nil {
		return nil
	}
	offsets, mirrors := kadm.Offsets{}, map[string]cluster.Mirror{}
	for _, o := range due {
		t := s.topic(o.partition.Topic)
		mirrors[t.name] = cluster.Mirror{ID: t.target.ID, Source: t.mirror}
		// The source's leader epoch means nothing on the target.
		offsets.Add(kadm.Offset{Topic: o.partition.Topic, Partition: o.partition.Index, At: o.translated, LeaderEpoch: -1, Metadata: o.source.Metadata})
	}
	return y.groups.target.Retry(ctx, func() error {
		if g.share != nil {
			return copyShareGroup(ctx, y.groups.target, g, offsets, mirrors)
		}
		if s.same {
			return y.groups.target.CommitToMirrors(ctx, g.name, offsets, mirrors)
		}
		committed, err := y.groups.target.Admin.CommitOffsets(ctx, g.name, offsets)
		return cmp.Or(err, committed.Error())
	})
}
