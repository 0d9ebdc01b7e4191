package copier

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/act/internal/partition"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// fetcher does the second step of a worker's round. It sends one fetch for all of the worker's tasks, and leaves the
// records in each task's chunk.
type fetcher struct {
	link     *link
	rotation rotation
}

// backlog describes the records that a task had yet to copy at the time of a fetch.
type backlog struct {
	task                        *task
	positionAtFetch, lastStable int64
	crowdedOut                  bool // the task got no records, because others may have filled the response
}

// needsFetchNow tells the worker, after it has written the chunks, whether to fetch again without a pause. If the
// position has not moved, the write has failed, and the task must wait or else the worker would spin.
func (b backlog) needsFetchNow() bool {
	moved := b.task.position() > b.positionAtFetch
	hasRecordsLeft := b.task.position() < b.lastStable
	return b.crowdedOut || (moved && hasRecordsLeft)
}

// fetchChunks fetches for all tasks whose job allows it, and returns the backlogs of those that have records to copy.
func (f *fetcher) fetchChunks(ctx context.Context, tasks []*task, maxBytes int) ([]backlog, error) {
	tasks = slices.DeleteFunc(slices.Clone(tasks), func(t *task) bool { return t.job.State() != partition.Copying })
	if len(tasks) == 0 {
		return nil, nil
	}
	tasks = f.rotation.order(tasks)
	reads := make([]cluster.Read, len(tasks))
	for i, t := range tasks {
		// The fetch fails if the source's leader epoch has changed since the last check for a lost tail.
		reads[i] = cluster.Read{Ref: t.job.Source, Offset: t.position(), Epoch: new(t.job.CheckedEpoch())}
	}
	sentAt := time.Now()
	results := f.link.source.Fetch(ctx, reads, cluster.Committed, maxBytes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for i, result := range results {
		if result.Err == nil {
			receiveChunk(ctx, tasks[i], result.Chunk, sentAt)
		}
	}
	f.rotation.advance(tasks, results, time.Now())
	backlogs, outOfRange := f.reportResults(tasks, results)
	backlogsAfterSkip, err := f.skipDeleted(ctx, outOfRange)
	return append(backlogs, backlogsAfterSkip...), err
}

// receiveChunk reports a successful fetch to the job, and gives the task the chunk unless that is of no use.
//
// Some partitions hold checkpoints: records in which an application such as Kafka Connect stores how far it has come. A
// checkpoint must not reach the target before the data that it refers to, so the chunk is cut off before those that must
// wait. To learn whether its partition holds checkpoints, a job looks at one record as a sample.
func receiveChunk(ctx context.Context, t *task, chunk *cluster.Chunk, sentAt time.Time) {
	t.job.Handle(partition.Fetched{SentAt: sentAt, LastStable: chunk.End, DropsOldTombstones: chunk.DropsOldTombstones})
	if t.job.NeedsSample() {
		sampleAndStop := func(first *cluster.Record) bool {
			t.job.Handle(partition.Sampled{IsCheckpoint: observe.IsConnectCheckpoint(first)})
			return false
		}
		_ = chunk.Peek(ctx, sampleAndStop) // if the batch is unreadable, the write reports that
	}
	if limit, hasCheckpoints := t.job.CheckpointLimit(); hasCheckpoints {
		chunk.Cut(limit)
	}
	// Even a chunk without records can move the position, as past transaction markers.
	if !chunk.Empty() || chunk.Next > t.position() {
		t.chunk = chunk
	}
}

// reportResults tells each job whose task got no chunk why that is. It returns the backlogs, and the tasks whose fetch
// got OFFSET_OUT_OF_RANGE.
func (f *fetcher) reportResults(tasks []*task, results []cluster.Fetched) (backlogs []backlog, outOfRange []*task) {
	someGotRecords := slices.ContainsFunc(tasks, (*task).hasChunk)
	for i, result := range results {
		t := tasks[i]
		switch {
		case result.Err != nil:
			actions := t.job.Handle(partition.FetchFailed{Failure: f.link.source.Failure(result.Err)})
			if actions.NextStep == partition.ListSource {
				outOfRange = append(outOfRange, t)
			}
		case !t.hasChunk():
			actions := t.job.Handle(partition.FoundNothing{LastStable: result.Chunk.End, OthersGotRecords: someGotRecords})
			if actions.NextStep == partition.FetchAgain {
				backlogs = append(backlogs, backlog{task: t, crowdedOut: true})
			}
		default:
			backlogs = append(backlogs, backlog{task: t, positionAtFetch: t.position(), lastStable: result.Chunk.End})
		}
	}
	return backlogs, outOfRange
}

// skipDeleted handles the tasks whose fetch got OFFSET_OUT_OF_RANGE. If the source has deleted the records at a
// task's position, the task continues at the source's log start offset.
func (f *fetcher) skipDeleted(ctx context.Context, tasks []*task) (backlogs []backlog, err error) {
	if len(tasks) == 0 {
		return nil, nil
	}
	bounds, _, err := f.link.briefRetries.Source.BoundsOrErrors(ctx, partitionsOf(tasks))
	if err != nil {
		return nil, err
	}
	var entries []state.Entry
	for _, t := range tasks {
		source := bounds[t.job.Name()] // zero if the partition could not be listed, and the job then skips nothing
		actions := t.job.Handle(partition.OutOfRange{Source: source})
		entries = append(entries, actions.Entries...)
		switch actions.NextStep {
		case partition.ImportSkip:
			// A mirror must skip the same offsets. Writing this empty chunk moves the mirror's end to Next.
			t.chunk = &cluster.Chunk{Next: source.Start}
		case partition.FetchAgain:
			// A translated copy needs no write. Its position moves when the entries are appended below.
			f.link.reduceRemaining(source.Start - t.position()) // the progress display counts skipped offsets as done
		default: // the job skips nothing
			continue
		}
		backlogs = append(backlogs, backlog{task: t, positionAtFetch: t.position(), lastStable: source.LastStable})
	}
	return backlogs, f.link.stateLog.Append(ctx, entries...)
}
