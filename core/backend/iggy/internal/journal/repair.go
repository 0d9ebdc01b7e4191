package journal

import (
	"context"
	"errors"
	"slices"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"
)

// startRepair begins to repair a log whose end the server has lost, as after a kill with buffered writes.
// It rereads the log to find which entries of the unfinished write are stored. A compaction then writes
// a new generation from memory, which still has everything.
func (j *Journal) startRepair(ctx context.Context) error {
	if j.write == nil {
		j.write = j.newWrite(nil)
	}
	j.holder.held.Doubt()
	j.opts.Log.Warn("the Iggy server has lost the end of the journal; rewriting it from memory",
		zap.String("stream", j.opts.Stream), zap.String("topic", j.log.at.Name), zap.Uint64("end", j.log.next))
	j.write.repairs++ // lengthens the pause in repairFailed
	l, err := j.reopen(ctx, missing(j.write.entries))
	if err != nil {
		if outcomeOf(err) == writeFenced || errors.As(err, new(*OwnedError)) {
			j.queue.lose(err)
		}
		j.repairFailed(ctx, err)
		return err
	}
	j.log = l
	j.compaction = &compaction{holder: j.holder, stream: j.stream, from: l, stage: copying, repair: true}
	return nil
}

// repairFailed pauses before the next attempt at a repair. The unfinished write keeps waiting, because only
// a repair shows which of its entries are in the log. It ends only if the journal is lost, or ctx has ended.
func (j *Journal) repairFailed(ctx context.Context, err error) {
	j.log.short = true
	if j.queue.isLost() {
		j.endWrite(err)
	} else if pause(ctx, j.write.repairs-1) != nil {
		j.endWrite(unknown(err))
	}
}

// reopen returns what the server has left of the current generation, with the content from memory. It
// claims that log again if the server has lost our claim.
//
// Another gateway may be opening the journal meanwhile. Both must compete for the lease in the same log, so reopen chooses
// the generation as Open does: the newest marked one, and then the successors that seals name. Say that our generation 5
// has recently replaced 4, and a power failure has cut both:
//
//   - 5 still has its mark. The repair is in 5.
//   - 5 has lost its mark, and 4 its seal. So 4 is current again, and the repair is in 4.
//   - 5 has lost its mark, but 4 still has its seal. That leads back to 5, and the repair is in 5.
//   - Another gateway has claimed that log since, or has even sealed it in favor of its own 6. The journal is lost.
func (j *Journal) reopen(ctx context.Context, entries []*entry) (*topicLog, error) {
	remains, err := j.rereadMarked(ctx, entries)
	// If the server has lost the mark, remains is an earlier generation, which may be sealed. Move on to its successor
	// unless that is another gateway's. leftBehind collects the generations that are left behind.
	leftBehind := []*topicLog{j.log}
	for err == nil && j.leadsToOurs(remains.state) {
		leftBehind = append(leftBehind, remains)
		remains, err = j.reread(ctx, remains.state.successor, entries)
	}
	switch {
	case outcomeOf(err) == writeFenced:
		return nil, err
	case err != nil:
		return nil, unavailable(err)
	// Another gateway has taken over: it has sealed the log, or the log's owner is neither we nor one of our
	// predecessors, which j.log.state.owners lists.
	case remains.state.successor != 0, remains.state.last != none && !slices.Contains(j.log.state.owners, remains.state.owner):
		return nil, fencedBy(remains.state.lease)
	}
	for _, e := range missing(entries) {
		e.payload = nil // it needs a new sequence number
	}
	// The content in memory is complete, unlike the one that was just read. The compaction copies it from here.
	remains.state.content, remains.state.owners = j.content, j.log.state.owners
	if !remains.state.owns(j.holder.id) {
		if err := j.holder.claim(ctx, remains); err != nil {
			return nil, err
		}
	}
	for _, replaced := range leftBehind {
		j.stream.retire(replaced) // nothing is deleted until remains has been repaired
	}
	return remains, nil
}

// leadsToOurs reports whether a generation is sealed in favor of one of ours: the seal is our own, or names a generation
// no later than our current one.
func (j *Journal) leadsToOurs(s *state) bool {
	return s.successor != 0 && (s.successor <= j.log.number() || s.owns(j.holder.id))
}

// rereadMarked replays the newest of our generations that still has its mark, or else the current one.
// Other gateways look for the lease there, so a repair has to begin there too.
func (j *Journal) rereadMarked(ctx context.Context, entries []*entry) (*topicLog, error) {
	current, err := j.reread(ctx, j.log.number(), entries)
	if err != nil || current.state.marked {
		return current, err
	}
	for _, number := range slices.Backward(j.stream.replaced.numbers()) {
		if number >= current.number() {
			continue
		}
		if l, err := j.reread(ctx, number, entries); err != nil || l.state.marked {
			return l, err
		}
	}
	return current, nil
}

// reread replays one of our generations. It applies the entries that it finds, and marks them as stored.
func (j *Journal) reread(ctx context.Context, number uint64, entries []*entry) (*topicLog, error) {
	l := j.stream.open(number)
	err := l.replay(ctx, func(id iggcon.MessageID, r *record) {
		if i := slices.IndexFunc(entries, func(e *entry) bool { return e.id == id && !e.stored }); i >= 0 {
			j.content.apply(r.changes)
			entries[i].stored = true
		}
	})
	if notFound(err) {
		if gone := j.stream.checkExists(ctx, l); errors.Is(gone, errGone) {
			return nil, gone
		}
	}
	return l, err
}
