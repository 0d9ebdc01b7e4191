package journal

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// retryAfter is the delay before retrying a failed compaction or a failed deletion of a generation.
const retryAfter = 10 * time.Second

// run is the journal's loop, the only goroutine that writes to the log. It wakes for a commit, for a new
// connection that the lease has to name, and regularly to see whether a chore is due. It returns when the
// journal is closed or lost.
func (j *Journal) run(ctx context.Context) {
	defer close(j.done)
	defer j.stream.stopPreparing()
	ticker := time.NewTicker(j.opts.Renew / 5)
	defer ticker.Stop()
	connected := j.holder.sends.Changed()
	if j.holder.sends.SendsHeld() { // a connection has been opened since the claim
		j.work(ctx)
	}
	for {
		select {
		case <-j.queue.closing:
			j.finish(ctx)
			return
		case <-j.queue.lost:
			return
		case <-j.queue.wake:
		case <-ticker.C:
		case <-connected:
			connected = j.holder.sends.Changed()
		}
		j.work(ctx)
	}
}

// work runs rounds until a round has begun with an empty queue.
func (j *Journal) work(ctx context.Context) {
	for {
		idle := j.queue.empty()
		j.startWatchdog()
		j.round(ctx)
		j.queue.unwatch()
		if idle || j.Err() != nil {
			return
		}
	}
}

// finish writes the queued commits and releases the lease.
func (j *Journal) finish(ctx context.Context) {
	for !j.queue.empty() {
		j.round(ctx)
	}
	if !j.queue.isLost() && !j.log.short {
		j.holder.release(ctx, j.log)
	}
}

// startWatchdog starts the queue's watchdog. If the loop makes no progress in time, the queue rejects commits.
func (j *Journal) startWatchdog() {
	j.queue.watch(j.opts.Patience + lease.Allowance(j.holder.pace.slowWrite(time.Now())))
}

// round does what next chooses: one group of commits, and then at most one chore.
func (j *Journal) round(ctx context.Context) {
	var p progress
	for {
		now := time.Now()
		p.last, p.turn = next(j.situation(p, now), now)
		if p.last == endRound {
			return
		}
		err := j.do(ctx, p.last)
		p.failed = err != nil
		if p.failed && j.compaction != nil {
			j.abandonCompaction(ctx, err)
		}
	}
}

// situation gathers the input of next.
func (j *Journal) situation(p progress, now time.Time) situation {
	s := situation{
		progress:     p,
		stopping:     j.Err() != nil,
		slow:         j.holder.pace.slowWrite(now) > 0,
		unfinished:   j.write != nil,
		renewal:      j.holder.renewal(),
		short:        j.log.short,
		obsolete:     j.log.obsolete,
		damaged:      j.log.flawed(),
		log:          size{j.log.state.records, j.log.state.bytes},
		floor:        size{j.opts.FloorRecords, j.opts.FloorBytes},
		compactAfter: j.compactAfter,
		// Older generations are still needed while the current one is unmarked or short.
		garbage:      j.log.state.marked && !j.log.short && j.stream.hasGarbage(now),
		collectAfter: j.stream.collectAfter,
		preparing:    j.stream.preparing(),
	}
	s.content.records, s.content.bytes = j.content.size()
	if c := j.compaction; c != nil {
		s.stage, s.serving = c.stage, c.serving
	}
	return s
}

// flawed reports whether the log is misread, or has an accepted loss.
func (l *topicLog) flawed() bool { return l.misread || l.state.lost > 0 }

// do carries out one action, and never starts another. If one has to follow, next sees that in the state.
func (j *Journal) do(ctx context.Context, a action) error {
	c := j.compaction
	switch a {
	case doCommit:
		return j.commit(ctx)
	case doRenew:
		return j.renew(ctx)
	case doRenewAlone:
		return j.holder.grant(ctx, j.log, j.holder.renewEntry(ctx))
	case doRepair:
		return j.startRepair(ctx)
	case doResend:
		return j.send(ctx, j.write)
	case doCompact:
		urgent := j.log.obsolete || j.log.flawed()
		if !urgent && j.stream.prepare(ctx, j.queue.notify) {
			return nil // the topic is created in the background; next chooses doCompact again when it exists
		}
		serving := !j.log.obsolete && !j.log.misread
		j.compaction = &compaction{holder: j.holder, stream: j.stream, from: j.log, stage: copying, serving: serving}
	case doCopy:
		if err := c.copy(ctx); err != nil {
			return err
		}
		if c.serving && c.stage == copying {
			j.startWatchdog() // the waiting commits are written next, so restart their timeout
		}
	case doSeal:
		if err := j.noteOutcome(c.seal(ctx)); err != nil {
			return err
		}
		j.log = c.to
	case doCommitWithMark:
		err := j.send(ctx, j.newWrite(j.dequeue(), newEntry(record{kind: kindMark})))
		if j.log.short || j.queue.isLost() { // after any other error, doMark tries again
			return err
		}
	case doMark:
		if err := j.noteOutcome(c.mark(ctx)); err != nil {
			return err
		}
		j.compaction = nil
	case doCollect:
		j.stream.collect(ctx)
	}
	return nil
}

// abandonCompaction ends a compaction after any of its actions has failed. Before the seal, the old
// generation stays in use.
func (j *Journal) abandonCompaction(ctx context.Context, err error) {
	c := j.compaction
	j.compaction = nil
	c.abandon()
	switch {
	case c.repair:
		j.repairFailed(ctx, err)
	case j.write == nil: // no write is waiting for a repair
		j.compactAfter = time.Now().Add(retryAfter)
	case c.stage != sealed:
		j.write.postpones = true // the delay begins after the repair
	}
}
