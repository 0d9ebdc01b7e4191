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

// gate delays the commits for mirrors. Just after it has read the source's commits, it takes a mark: the log
// end offsets of all source partitions. It holds the commits until every mirror has reached that mark, and then
// releases them.
//
// Say that an application reads order 7, writes an invoice, and commits offset 8. The topic of orders is copied, that
// of invoices lags, and the source is lost. If the commit had been copied, the application would continue with order 8
// on the target, and the invoice would never be written. Nothing tells which topics a group writes to, so a commit
// waits for all. Last stable offsets would not do as the mark, because a transaction's commit can be visible while its
// records in another partition still wait for their transaction marker.
//
// Some applications, such as Kafka Connect, store how far they have come in records of a topic. These checkpoints wait
// at the gate too: the job that copies such a partition gets no further than the gate has released.
//
// So each reading of the source is first held, and then released. Only one is held at a time.
type gate struct {
	held     reading       // waits until the mirrors have reached mark
	mark     *observe.Mark // nil if nothing waits
	released reading       // the latest reading that may be copied
	// Checkpoints are copied only after their release. So if a group reads a topic of checkpoints, its released commit can
	// lie beyond the mirror's end. unreached keeps such a commit until the mirror has caught up with it.
	unreached unreachedCommits
}

// reading is the commits and checkpoints that one sync has read from the source.
type reading struct {
	offsets        map[observe.GroupPartition]kadm.Offset
	checkpointEnds map[*copier.Job]int64 // the last stable offset of each partition with checkpoints
	allGroupsKnown bool                  // every group could be read
	// asOf is a time up to which the reading has all of the source's commits. That is when its snapshot began, because the
	// snapshot lacks any topic that was created later. A reading that lacks some group proves no new time, so it gets the
	// asOf of the last released reading.
	asOf time.Time
}

// admit releases the held reading if it can, and then holds that of the snapshot under a new mark. While the earlier
// reading must wait, admit ignores new ones. Otherwise the mark would move on in every sync, and the mirrors of a busy
// source would never reach it.
func (g *gate) admit(ctx context.Context, observer *observe.Observer, snapshot *observe.Snapshot, jobs []*copier.Job) error {
	if g.isHolding() && assess.MarkIsOutdated(snapshot, g.mark) {
		g.mark = nil // the mirrors may never reach it, as after a topic was recreated, so give up the held reading
	}
	g.releaseIfMarkReached(snapshot)
	if g.isHolding() {
		return nil
	}
	g.held = g.read(snapshot, jobs)
	if g.held.hasSameOffsets(g.released) { // these offsets need no new mark, and releasing them again updates asOf
		g.released = g.held
		return nil
	}
	var err error
	g.mark, err = observer.TakeMark(ctx, snapshot)
	if err != nil {
		return err
	}
	g.releaseIfMarkReached(snapshot)
	return nil
}

func (g *gate) isHolding() bool { return g.mark != nil }

// releaseIfMarkReached releases the held reading once no mirror is behind the mark. Partitions with checkpoints do not
// count as behind, because their records wait for this very step. Nor do mirrors that are promoted, or whose source
// has lost its tail or has been deleted or recreated.
func (g *gate) releaseIfMarkReached(snapshot *observe.Snapshot) {
	if !g.isHolding() || len(assess.BehindMark(snapshot, g.mark)) > 0 {
		return
	}
	g.released = g.held
	g.mark = nil
	g.unreached.keepOnly(g.released.offsets)
	for job, end := range g.released.checkpointEnds {
		job.Handle(partition.Released{Below: end})
	}
}

func (g *gate) read(snapshot *observe.Snapshot, jobs []*copier.Job) reading {
	r := reading{
		offsets:        map[observe.GroupPartition]kadm.Offset{},
		checkpointEnds: map[*copier.Job]int64{},
		allGroupsKnown: snapshot.AllGroupsKnown(),
		asOf:           g.released.asOf,
	}
	if r.allGroupsKnown {
		r.asOf = snapshot.BeganAt
	}
	for _, job := range jobs {
		if _, hasCheckpoints := job.CheckpointLimit(); hasCheckpoints {
			r.checkpointEnds[job] = snapshot.Partition(job.Name()).SourceBounds.Value.LastStable
		}
	}
	for _, group := range snapshot.Groups {
		for _, offset := range group.Offsets {
			r.offsets[observe.GroupPartition{Group: group.Name, Partition: offset.Partition}] = offset.Source
		}
	}
	return r
}

func (r reading) hasSameOffsets(other reading) bool {
	return maps.Equal(r.offsets, other.offsets) && maps.Equal(r.checkpointEnds, other.checkpointEnds)
}

// prolongRunForFirstCommits keeps a run from ending before any commit is released. A run may end once each job has
// copied up to its aim, which at first is the source's log end offset at the start of the run. If that is 100 and the
// first mark is at 105, the commits would never be released. So the aim is raised to 105.
func (g *gate) prolongRunForFirstCommits(jobs []*copier.Job) {
	someReleased := g.released.offsets != nil
	if someReleased || !g.isHolding() {
		return
	}
	for _, job := range jobs {
		job.Handle(partition.Aimed{End: max(job.Aim(), g.mark.Ends[job.Name()])})
	}
}
