package journal

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

// errVoidable refuses the commits to a log that has to be replaced first; see topicLog.voidable.
var errVoidable = errors.New("the journal has lost or unreadable records, and has not been rewritten yet")

// write is a send to the current generation, from its first attempt until its commits have their results.
// Usually it ends within one action of the loop. If it finds the log short, it waits in Journal.write until
// a repair has shown which of its entries are stored.
type write struct {
	commits []*commit
	entries []*entry // new terms, the commits, and the journal's own records
	began   time.Time

	repairs   int  // how many repairs have been attempted for this write
	postpones bool // the write has made a compaction fail, so the next one is delayed from the write's end

	renews  bool     // the entries include a renewal
	covered []string // the connections that may carry sends once the renewal is stored
}

// newWrite returns a write of commits and of the journal's own entries.
func (j *Journal) newWrite(commits []*commit, own ...*entry) *write {
	w := &write{commits: commits, began: time.Now(), entries: j.holder.propose(j.log)}
	for _, c := range commits {
		w.entries = append(w.entries, c.entry)
	}
	w.entries = append(w.entries, own...)
	return w
}

// dequeue returns the next commits that have something to write. It completes the others.
func (j *Journal) dequeue() []*commit {
	group := j.queue.take()
	if !j.log.voidable {
		return decideAll(group)
	}
	for _, c := range group {
		c.answer(unavailable(errVoidable))
	}
	return nil
}

// commit writes the next commits, if there are any.
func (j *Journal) commit(ctx context.Context) error {
	commits := j.dequeue()
	if len(commits) == 0 {
		return nil
	}
	return j.send(ctx, j.newWrite(commits))
}

// renew writes a renewal. The queued commits go into the same send, so that they do not wait for two slow
// writes. After a failure, it is enough to try again: if the server is down, nobody else can claim the lease either.
func (j *Journal) renew(ctx context.Context) error {
	renewal := j.holder.renewEntry(ctx)
	w := j.newWrite(j.dequeue(), renewal)
	w.renews, w.covered = true, j.holder.covered // a lease without addresses covers them too: it ends only by time
	return j.send(ctx, w)
}

// send appends what is missing of a write, and ends it. If the log is short, it leaves the write in
// j.write instead.
func (j *Journal) send(ctx context.Context, w *write) error {
	j.write = w
	err := errShort
	if !j.log.short {
		err = j.noteOutcome(j.holder.append(ctx, j.log, missing(w.entries)...))
	}
	switch outcomeOf(err) {
	case writeShort:
		return err
	case writeStored:
		j.holder.wrote = time.Now()
		j.holder.useStoredGrace(j.log)
		j.holder.held.Grant(w.began)
	}
	j.endWrite(err)
	return err
}

// noteOutcome notes that the log is short or the journal is lost, if the error of a write says so. It returns that error.
func (j *Journal) noteOutcome(err error) error {
	switch outcomeOf(err) {
	case writeShort:
		j.log.short = true
	case writeFenced:
		j.queue.lose(err)
	}
	return err
}

// endWrite gives the commits of j.write their results. Some may be stored in spite of an error.
func (j *Journal) endWrite(err error) {
	w := j.write
	expired := j.endIfExpired()
	j.write = nil
	for _, c := range w.commits {
		switch {
		case c.stored && expired:
			c.answer(unknown(errExpired))
		case c.stored:
			c.answer(nil)
		case outcomeOf(err) == writeUnknown:
			c.answer(err)
		case errors.Is(err, backend.ErrStorage):
			c.answer(unknown(err)) // it may be in the log, which cannot be read
		case j.queue.isLost():
			c.answer(j.Err())
		default:
			c.answer(unavailable(err))
		}
	}
	if err == nil {
		j.queue.noteStored()
	}
	if w.postpones {
		j.compactAfter = time.Now().Add(retryAfter)
	}
	if w.renews && err == nil {
		j.holder.sends.AllowSends(w.covered)
	}
}
