package commits

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/copier"
	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file decides which commits are due for mirrors. In each sync, Copier.due calls admit once, and then due for each
// group. A commit is first held, and then passes the gate. Only a commit that has passed is copied.

// gate holds commits back until every mirror has reached the mark of those commits. The mark is the log end offsets
// that the source had just after the commits were read.
//
// Say that an application reads order 7, writes an invoice, and commits offset 8. The topic of orders is copied, that
// of invoices lags, and the source is lost. If the commit had been copied, the application would continue with order 8
// on the target, and the invoice would never be written. Nothing tells which topics a group writes to, so a commit
// waits for all.
//
// The mark has log end offsets, and not last stable offsets. A transaction's commit can be visible while its records in
// another partition still wait for their transaction marker, and those must be included.
type gate struct {
	// held has the commits that wait until the mirrors have reached mark. mark is nil if none wait.
	held reading
	mark *observe.Mark
	// passed has the latest commits that have passed, and so may be copied.
	passed reading
	// unreached has commits that have passed before their own mirror had the records.
	unreached unreachedCommits
}

// reading is the commits that one sync has read from the source.
type reading struct {
	offsets map[observe.GroupPartition]kadm.Offset
	// checkpointEnds has the last stable offset of each partition that holds an application's checkpoints. Those
	// records say how far the application has come, as commits do, so the ones below that offset wait at the gate too.
	checkpointEnds map[*copier.Job]int64
	// allGroupsKnown is true if every group could be read.
	allGroupsKnown bool
	// asOf says how recent the commits are. If all groups are known, it is when the snapshot began, because the reading
	// lacks any topic that was created later. Any other reading keeps the asOf of the last one that has passed.
	asOf time.Time
}

// admit lets the held commits pass if it can, and then holds the commits of the snapshot s under a new mark. If the
// earlier commits must still wait, admit ignores the new ones. Otherwise the mark would move on in every sync, and the
// mirrors of a busy source would never reach it.
func (c *gate) admit(ctx context.Context, observer *observe.Observer, s *observe.Snapshot, jobs []*copier.Job) (err error) {
	if c.mark != nil && assess.MarkIsOutdated(s, c.mark) {
		c.mark = nil // the mirrors may never reach it, as after a topic was recreated, so give up the held commits
	}
	c.pass(s)
	if c.mark != nil {
		return nil
	}
	c.held = c.read(s, jobs)
	unchanged := maps.Equal(c.held.offsets, c.passed.offsets) && maps.Equal(c.held.checkpointEnds, c.passed.checkpointEnds)
	if unchanged { // the same commits have passed before, so they need no new mark
		c.passed = c.held
		return nil
	}
	c.mark, err = observer.TakeMark(ctx, s)
	if err == nil {
		c.pass(s)
	}
	return err
}

// read collects the source's commits and checkpoints from a snapshot.
func (c *gate) read(s *observe.Snapshot, jobs []*copier.Job) reading {
	r := reading{offsets: map[observe.GroupPartition]kadm.Offset{}, checkpointEnds: map[*copier.Job]int64{}, allGroupsKnown: s.AllGroupsKnown(), asOf: c.passed.asOf}
	for _, j := range jobs {
		// A job whose partition holds checkpoints may copy only below a limit, which pass raises.
		if _, hasCheckpoints := j.CheckpointLimit(); hasCheckpoints {
			r.checkpointEnds[j] = s.Partition(j.Name()).SourceBounds.Value.LastStable
		}
	}
	if r.allGroupsKnown {
		r.asOf = s.BeganAt
	}
	for _, g := range s.Groups {
		for _, o := range g.Offsets {
			r.offsets[observe.GroupPartition{Group: g.Name, Partition: o.Partition}] = o.Source
		}
	}
	return r
}

// pass lets the held commits pass if every mirror has reached the mark. It also tells the jobs of the partitions with
// checkpoints how far they may now copy.
func (c *gate) pass(s *observe.Snapshot) {
	// Partitions with checkpoints do not count, because their records wait for this very step. Nor do copies that can
	// never reach the mark, such as abandoned ones.
	if c.mark != nil && len(assess.BehindMark(s, c.mark)) == 0 {
		c.passed, c.mark = c.held, nil
		c.unreached.keepOnly(c.passed.offsets)
		for j, stable := range c.passed.checkpointEnds {
			j.Handle(partition.Released{Below: stable})
		}
	}
}

// extendAims raises each job's aim, the offset at which it has caught up, to the mark. A run that does not follow the
// source aims at the log end offsets that it saw at its start. The first mark is read later, and may be higher, so
// without this the run could end before any commit has passed.
func (c *gate) extendAims(jobs []*copier.Job) {
	if c.passed.offsets != nil || c.mark == nil { // some commits have passed already, or none wait
		return
	}
	for _, j := range jobs {
		j.Handle(partition.Aimed{End: max(j.Aim(), c.mark.Ends[j.Name()])})
	}
}

// due returns the commits of a group that have passed, and that the target lacks. For those that the target has
// already, it updates TargetAsOf in the snapshot.
//
// The source's present commit can be lower than the one that has passed, if the group has been reset since, or its
// topic recreated. due then uses the present one.
func (c *gate) due(s *observe.Snapshot, g *observe.Group) (due []observe.Offset) {
	for i, o := range g.Offsets {
		key := observe.GroupPartition{Group: g.Name, Partition: o.Partition}
		passed, hasPassed := c.passed.offsets[key]
		if passed.At > o.Source.At {
			passed = o.Source
		}
		// The target is as recent as the reading that has passed in two cases. Either it has that reading's commit, or the
		// reading covers all groups and lacks this group and partition, which shows that the source had no commit then.
		upToDate := o.Target.At == passed.At
		if !hasPassed {
			upToDate = c.passed.allGroupsKnown
		}
		if upToDate {
			g.Offsets[i].TargetAsOf = c.passed.asOf
		}
		if !hasPassed || o.TopicPromoted { // a promoted topic has been opened to producers, and gets no commits
			continue
		}
		// A commit must not lie beyond the end of its own mirror, and a mirror with checkpoints can still lag. So
		// reached returns this commit if the mirror has come that far, or else an earlier one, or none.
		commit, ok := c.unreached.reached(key, s.Partition(o.Partition), datedOffset{passed, c.passed.asOf})
		if !ok {
			continue
		}
		// o is a copy, so the snapshot keeps the source's present commit while o describes the one to make.
		o.Source, o.Translated = commit.Offset, commit.At // a mirror keeps the offsets, so nothing is translated
		o.TargetAsOf = commit.asOf
		if !o.NeedsNoCommit() {
			due = append(due, o)
		}
	}
	return due
}
