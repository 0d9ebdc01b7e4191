package act

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/monitor"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// worker copies partitions over its own connections. It holds one fetch response and one produce
// request at a time.
type worker struct {
	source, target *cluster.Cluster
	brief          observe.Comparer // the same clients, which give up on a failing partition
	log            *state.Log
	batcher        batcher
	batches        cluster.Batches // in place of the batcher's, for mirrors
	same           bool
	limiter        *rate.Limiter // nil: no limit
	progress       *monitor.Progress
	follow         bool
	turn           int // the job that the next fetch begins with
}

// idlePause is the time between fetches of partitions that are caught up or failing. It also
// limits how fast the state topic grows while a run follows the source.
const idlePause = 500 * time.Millisecond

// copy works on jobs until the deadline. Unless it follows the source, it returns when they have
// reached their goals. An error ends the run; one that concerns a partition stops its job.
func (w *worker) copy(ctx context.Context, jobs []*job, deadline time.Time) error {
	defer func(all []*job) {
		for _, j := range all {
			j.chunk = nil
		}
	}(slices.Clone(jobs))
	round := w.round
	if w.same {
		round = w.importRound
	}
	for idle := false; ; {
		jobs = slices.DeleteFunc(jobs, func(j *job) bool { return j.stopped != nil || !w.follow && j.done() })
		if len(jobs) == 0 {
			return nil
		}
		if idle {
			if err := backoff.Sleep(ctx, min(idlePause, time.Until(deadline))); err != nil {
				return err
			}
		}
		if err := w.confirm(ctx, jobs, deadline); err != nil {
			return err
		}
		behind, err := w.fetch(ctx, jobs)
		for err == nil && slices.ContainsFunc(jobs, func(j *job) bool { return j.chunk != nil }) {
			if err = round(ctx, jobs); w.limiter != nil && time.Now().After(deadline) {
				break
			}
		}
		if err != nil || !time.Now().Before(deadline) {
			return err
		}
		idle = !slices.ContainsFunc(behind, func(b backlog) bool { return b.advanced() })
	}
}

// backlog is a job for which the source had records from one offset to another.
type backlog struct {
	job       *job
	from, end int64
}

// advanced reports whether the job has made progress and more records are waiting.
func (b backlog) advanced() bool { return b.from < b.job.state.Next && b.job.state.Next < b.end }

// fetch gives the confirmed jobs new chunks. Each read carries the leader epoch in which its job was confirmed.
func (w *worker) fetch(ctx context.Context, jobs []*job) (behind []backlog, err error) {
	if jobs = slices.DeleteFunc(slices.Clone(jobs), func(j *job) bool { return !j.confirmed || j.stopped != nil || j.heldBack() }); len(jobs) == 0 {
		return nil, nil
	}
	w.turn %= len(jobs)
	jobs = slices.Concat(jobs[w.turn:], jobs[:w.turn])
	reads := make([]cluster.Read, len(jobs))
	for i, j := range jobs {
		reads[i] = cluster.Read{Ref: j.source, Offset: j.state.Next, Epoch: &j.epoch}
	}
	sent := time.Now()
	results := w.source.Fetch(ctx, reads, cluster.Committed, w.batcher.roundBytes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var outOfRange, starved []*job
	served, throttled := 0, 0
	for i, got := range results {
		j := jobs[i]
		switch {
		case got.Err == nil:
			j.noteFetch(sent, got.Chunk.End)
			j.positions.cut(ctx, got.Chunk, j.keys.compacts)
		case errors.Is(got.Err, cluster.ErrThrottled):
			throttled = 1
		default:
			j.confirmed = false
		}
		switch {
		case errors.Is(got.Err, kerr.OffsetOutOfRange):
			outOfRange = append(outOfRange, j)
		case got.Err != nil:
			j.tolerate(w.source, got.Err)
		case !got.Chunk.Empty() || got.Chunk.Next > j.state.Next:
			j.chunk, served = got.Chunk, i+1
			behind = append(behind, backlog{j, j.state.Next, got.Chunk.End})
		case j.state.Next < max(got.Chunk.End, j.goal) && !j.heldBack():
			starved = append(starved, j)
		default:
			j.outage = cluster.Outage{}
		}
	}
	w.turn += max(served, throttled) // the first partition's batch may be above the quota
	for _, j := range starved {
		if served > 0 { // other partitions may have filled the response
			behind = append(behind, backlog{j, -1, j.state.Next + 1})
		} else {
			j.tolerate(w.source, j.stalled())
		}
	}
	skipped, err := w.skipDeleted(ctx, outOfRange)
	return append(behind, skipped...), err
}

// skipDeleted moves jobs whose next offset the source no longer has to its log start offset. The others
// are left to the check for truncation.
func (w *worker) skipDeleted(ctx context.Context, jobs []*job) (behind []backlog, err error) {
	if len(jobs) == 0 {
		return nil, nil
	}
	bounds, _, err := w.brief.Source.EachBounds(ctx, partitionsOf(jobs))
	if err != nil {
		return nil, err
	}
	var entries []state.Entry
	for _, j := range jobs {
		b := bounds[j.source.Partition]
		if j.confirmed = b.Start > j.state.Next && b.Epoch == j.epoch; !j.confirmed {
			j.tolerate(w.source, fmt.Errorf("offset %d is out of range: %w", j.state.Next, cluster.ErrAgain))
			continue
		}
		if behind = append(behind, backlog{j, j.state.Next, b.Stable}); w.same {
			entries = append(entries, j.skipTo(b.Start)...)
			continue
		}
		// Compaction can move the log start offset too.
		entries = append(append(entries, j.passing(true)...), &state.Skip{Partition: j.source.Partition, Next: b.Start, Deleted: true})
		w.progress.Remaining.Add(j.state.Next - b.Start)
	}
	return behind, w.log.Append(ctx, entries...)
}

func partitionsOf(jobs []*job) []cluster.Partition {
	partitions := make([]cluster.Partition, len(jobs))
	for i, j := range jobs {
		partitions[i] = j.source.Partition
	}
	return partitions
}

// send is a batch on its way to the target.
type send struct {
	job *job
	batch
	err error // of the last attempt
}

// round takes one batch from each chunk, as far as a request holds them, and copies these.
func (w *worker) round(ctx context.Context, jobs []*job) error {
	var (
		sends   []*send
		entries []state.Entry
	)
	w.batcher.reset()
	before := positionOf(jobs)
	for _, j := range jobs {
		if j.chunk == nil || w.batcher.full() {
			continue
		}
		switch b, err := w.batcher.next(ctx, j.chunk, j.state); {
		case err != nil:
			j.chunk = nil
			j.tolerate(w.source, err)
		case b.bytes != nil:
			if sends = append(sends, &send{job: j, batch: b}); !j.state.Announced(b.Batch) {
				entries = append(entries, j.passing(j.chunk.Compacted)...)
				entries = append(entries, &state.Intent{Partition: j.source.Partition, Batch: b.Batch})
			}
		case j.chunk.Next > j.state.Next:
			entries = append(entries, j.passing(j.chunk.Compacted)...)
			entries = append(entries, &state.Skip{Partition: j.source.Partition, Next: j.chunk.Next})
			j.outage = cluster.Outage{}
		case j.chunk.Empty():
			j.tolerate(w.source, j.stalled())
		}
	}
	if err := w.throttle(ctx, w.batcher.used); err != nil {
		return err
	}
	if err := w.log.Append(ctx, entries...); err != nil {
		return err
	}
	if err := w.deliver(ctx, sends); err != nil {
		return err
	}
	for _, j := range jobs {
		// The positions differ if the batch was not stored, or an earlier run's in its place.
		if j.chunk != nil && (j.chunk.Empty() || j.chunk.Next != j.state.Next) {
			j.chunk = nil
		}
	}
	w.progress.Remaining.Add(before - positionOf(jobs))
	return nil
}

func positionOf(jobs []*job) (sum int64) {
	for _, j := range jobs {
		sum += j.state.Next
	}
	return sum
}

func (w *worker) throttle(ctx context.Context, bytes int) error {
	for w.limiter != nil && bytes > 0 {
		n := min(bytes, w.limiter.Burst())
		if err := backoff.Sleep(ctx, w.limiter.ReserveN(time.Now(), n).Delay()); err != nil {
			return err
		}
		bytes -= n
	}
	return nil
}

// deliver sends announced batches once, and stores the outcomes. A batch that was not stored stays
// pending, and the next fetch brings it again, so a failing partition does not hold up the others.
func (w *worker) deliver(ctx context.Context, sends []*send) error {
	if len(sends) == 0 {
		return nil
	}
	doubtful, err := w.produce(ctx, sends)
	if err != nil || len(doubtful) == 0 {
		return err
	}
	return w.resolve(ctx, doubtful)
}

// produce sends batches once, and returns those whose response does not tell what was stored.
func (w *worker) produce(ctx context.Context, sends []*send) (doubtful []*send, err error) {
	writes := make([]cluster.Write, len(sends))
	for i, s := range sends {
		writes[i] = cluster.Write{Ref: s.job.target, Batch: s.bytes}
	}
	results := w.target.Produce(ctx, writes)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	var entries []state.Entry
	for i, got := range results {
		s, j := sends[i], sends[i].job
		switch s.err = got.Err; {
		case got.Err == nil && got.Base == j.state.End && len(j.state.Pending) == 1:
			entries = append(entries, w.count(s, &state.Copied{Partition: j.target.Partition, Batch: s.Batch, Base: got.Base}))
		case errors.Is(got.Err, cluster.ErrNoTopic), errors.Is(got.Err, kerr.UnknownTopicID), errors.Is(got.Err, kerr.UnknownTopicOrPartition):
			j.tolerate(w.target, got.Err) // the next snapshot finds out what has become of the topic
		case got.Err == nil, cluster.Temporary(got.Err), sequenceTaken(got.Err):
			// Success leaves a doubt if the offsets have a gap, or if the target may have taken
			// the batch for a retry of another pending one.
			doubtful = append(doubtful, s)
		default:
			j.stop(fmt.Errorf("the target refuses the records from source offset %d on: %w", s.Runs[0].Offset, got.Err))
		}
	}
	return doubtful, w.log.Append(ctx, entries...)
}

func sequenceTaken(err error) bool {
	return errors.Is(err, kerr.OutOfOrderSequenceNumber) || errors.Is(err, kerr.DuplicateSequenceNumber)
}

// resolve reads what the target has stored.
func (w *worker) resolve(ctx context.Context, sends []*send) error {
	var jobs []*job
	for _, s := range sends {
		jobs = append(jobs, s.job)
	}
	bounds, failed, err := w.brief.Target.EachBounds(ctx, partitionsOf(jobs))
	if err != nil {
		return err
	}
	var entries []state.Entry
	for _, s := range sends {
		j := s.job
		var t observe.Tail
		err := failed[j.target.Partition]
		if err == nil {
			t, err = observe.ReadTail(ctx, w.brief.Target, j.target, j.state, bounds[j.target.Partition].End)
		}
		switch {
		case cluster.Fatal(ctx, err):
			return err
		case err != nil:
			j.resending = true
			j.tolerate(w.target, err)
		case t.Copied != nil:
			if entries = append(entries, w.count(s, t.Copied)); t.Problem != nil {
				j.stop(t.Problem)
			}
		case t.Problem != nil && !(errors.Is(t.Problem, observe.ErrForeign) && cluster.Temporary(s.err)):
			// After a crash, Iggy 0.8 can show a part of the batch until it is sent again.
			j.stop(t.Problem)
		default:
			if !cluster.Temporary(s.err) { // a batch may be stored, and not yet visible
				s.err = fmt.Errorf("an earlier batch for %s does not appear in its log: %w", j.target.Partition, cluster.ErrAgain)
			}
			j.resending = true
			j.tolerate(w.target, s.err)
		}
	}
	return w.log.Append(ctx, entries...)
}

// count notes the progress of a copied batch.
func (w *worker) count(s *send, copied *state.Copied) state.Entry {
	s.job.outage, s.job.resending = cluster.Outage{}, false
	w.progress.Records.Add(copied.Batch.Count())
	w.progress.Bytes.Add(int64(s.size))
	return copied
}
