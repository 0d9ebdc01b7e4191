package journal

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/pairs"
)

const (
	// chunkSize is the approximate size of the content in one message.
	chunkSize = 1 << 20
	// retryAfter is the delay before retrying a failed cut or a failed deletion of
	// a generation.
	retryAfter = 10 * time.Second
)

// cutDue reports whether the log needs a cut: it is much larger than its content,
// has an accepted loss, is misread (misread.go), or is obsolete.
func (j *Journal) cutDue() bool {
	if time.Now().Before(j.retryCut) {
		return false
	}
	count, bytes := j.content.size()
	s := j.log.state
	limit := int64(1)
	if j.holder.pace.slowWrite(time.Now()) > 0 {
		limit = slowPostponement
	}
	return s.lost > 0 || j.log.misread || j.log.obsolete ||
		s.bytes/limit > j.opts.FloorBytes+growth*bytes || s.records/limit > j.opts.FloorRecords+growth*count
}

// cut compacts the log into a new generation that starts with the current
// content. Each step is durable before the next:
//
//  1. the new topic gets the content, what has changed meanwhile, and then a
//     record of the result's size and checksum
//  2. the old topic is sealed with the new one's number: the new one is now
//     authoritative, and later writes to the old one are ignored
//  3. the new topic gets its mark
//  4. the old topic is deleted
//
// If serving is true, queued commits go to the old topic between the writes of the content, and
// to the new one along with the mark. Otherwise they wait. After an error the old generation
// stays in use, unless the journal is lost.
func (j *Journal) cut(ctx context.Context, serving bool) error {
	between := j.keepLease
	if serving {
		between = j.serve
	}
	next, err := j.fill(ctx, between)
	if err != nil {
		return err
	}
	if err := j.holder.grant(ctx, j.log, newEntry(record{kind: kindSeal, number: next.state.number})); err != nil {
		j.stream.discard(next)
		switch {
		case errors.Is(err, errShort):
			j.short = true
		case outcomeOf(err) == writeFenced:
			j.queue.lose(err)
		}
		return err
	}
	old := j.log
	next.state.content = j.content
	j.log, j.short = next, false
	if serving {
		if err := j.store(ctx, j.queue.take(), newEntry(record{kind: kindMark})); j.short || j.queue.isLost() {
			return err
		}
	}
	for attempt := 0; !j.log.state.marked; attempt++ {
		err := j.holder.grant(ctx, j.log, newEntry(record{kind: kindMark}))
		switch {
		case errors.Is(err, errShort):
			j.stream.discard(old)
			j.short = true
			return err
		case outcomeOf(err) == writeFenced:
			j.queue.lose(err)
			return err
		case err != nil && pause(ctx, attempt) != nil:
			return err
		}
	}
	j.stream.discard(old)
	j.holder.wrote = time.Now()
	j.opts.Log.Info("journal compacted", zap.String("stream", j.opts.Stream), zap.String("topic", j.log.at.Name),
		zap.Int64("records_before", old.state.records), zap.Int64("records", j.log.state.records))
	return nil
}

// fill creates a generation that has the content and lacks only its mark. Between its writes it calls
// between, which may change the content.
func (j *Journal) fill(ctx context.Context, between func(context.Context) error) (*topicLog, error) {
	next, err := j.begin(ctx, between)
	if err != nil {
		return nil, err
	}
	if err = between(ctx); err == nil {
		err = j.copy(ctx, next, j.content.snapshot(), between)
	}
	if err != nil {
		j.stream.discard(next)
		return nil, err
	}
	return next, nil
}

// begin creates the topic.
func (j *Journal) begin(ctx context.Context, between func(context.Context) error) (*topicLog, error) {
	next, err := j.stream.createNext(ctx)
	next.state.content = nil
	if err == nil {
		err = between(ctx)
	}
	if err == nil {
		err = j.holder.append(ctx, next, newEntry(record{kind: kindBegin, number: next.number(), previous: j.log.number(), lease: j.holder.describe(ctx)}))
	}
	if err != nil {
		j.stream.discard(next)
		return nil, err
	}
	return next, nil
}

// collect deletes one discarded generation, if that is due.
func (j *Journal) collect(ctx context.Context) {
	if len(j.stream.garbage) > 0 && time.Now().After(j.stream.collectAfter) {
		j.stream.collect(ctx)
	}
}

// copy writes a snapshot of the current content, the changes that between makes meanwhile, and the record
// that completes them. That record comes last and in a send of its own, so a generation that has it
// has every commit of the old one, even if the server has lost its end.
func (j *Journal) copy(ctx context.Context, to *topicLog, content *pairs.Map, between func(context.Context) error) error {
	changed := j.content.track()
	err := j.appendChunks(ctx, to, content.Scan(""), between)
	changes := changed()
	if err != nil {
		return err
	}
	if err := j.appendChunks(ctx, to, maps.All(changes), j.keepLeaseUntilSeal); err != nil {
		return err
	}
	for key, value := range changes {
		content.Set(key, value)
	}
	return j.holder.append(ctx, to, newEntry(record{kind: kindComplete, pairs: uint64(content.Len()), sum: sum(content)}))
}

// appendChunks writes changes in messages of bounded size, and calls after once each is stored.
func (j *Journal) appendChunks(ctx context.Context, to *topicLog, changes iter.Seq2[string, []byte], after func(context.Context) error) error {
	var chunk []Change
	size := 0
	flush := func() error {
		if len(chunk) == 0 {
			return nil
		}
		if err := j.holder.append(ctx, to, newEntry(record{kind: kindChanges, changes: appendChanges(make([]byte, 0, size), chunk)})); err != nil {
			return err
		}
		chunk, size = chunk[:0], 0
		return after(ctx)
	}
	for key, value := range changes {
		c := Change{key, value}
		if size+changeSize(c) > chunkSize {
			if err := flush(); err != nil {
				return err
			}
		}
		chunk, size = append(chunk, c), size+changeSize(c)
	}
	return flush()
}

// heal repairs a log whose end the server has lost, as after a kill with
// buffered writes. It rereads the log to find which of es are stored, and then
// writes a new generation from memory, which still has everything.
func (j *Journal) heal(ctx context.Context, es []*entry) error {
	j.opts.Log.Warn("the Iggy server has lost the end of the journal; rewriting it from memory",
		zap.String("stream", j.opts.Stream), zap.String("topic", j.log.at.Name), zap.Uint64("end", j.log.next))
	left := missing(es)
	l, err := j.reread(ctx, j.log.at.Name, left)
	for err == nil && l.state.sealed != 0 && l.state.owns(j.holder.id) {
		l, err = j.reread(ctx, topicName(l.state.sealed), left)
	}
	switch {
	case outcomeOf(err) == writeFenced:
		j.queue.lose(err)
		return err
	case err != nil:
		return unavailable(err)
	case !j.ours(l.state) || l.state.sealed != 0:
		err := fmt.Errorf("%w: process %d on host %s", errFenced, l.state.lease.PID, l.state.lease.Host)
		j.queue.lose(err)
		return err
	}
	for _, e := range missing(left) {
		e.payload = nil // it needs a new sequence number
	}
	l.state.content, l.state.owners = j.content, j.log.state.owners
	if !l.state.owns(j.holder.id) {
		if err := j.reclaim(ctx, l); err != nil {
			return err
		}
	}
	j.log, j.short = l, false
	if err := j.cut(ctx, false); err != nil {
		j.short = true
		return err
	}
	return nil
}

// reread replays one of our generations, and marks the entries found as stored.
func (j *Journal) reread(ctx context.Context, topic string, es []*entry) (*topicLog, error) {
	l := j.stream.open(generationOf(topic))
	err := l.replay(ctx, func(id iggcon.MessageID, r *record) {
		if i := slices.IndexFunc(es, func(e *entry) bool { return e.id == id && !e.stored }); i >= 0 {
			j.content.apply(r.changes)
			es[i].stored = true
		}
	})
	if notFound(err) {
		if gone := j.stream.present(ctx, l); errors.Is(gone, errGone) {
			return nil, gone
		}
	}
	return l, err
}

// reclaim claims the log again after the server has lost our claim.
func (j *Journal) reclaim(ctx context.Context, l *topicLog) error {
	err := j.holder.claim(ctx, l)
	owned := new(OwnedError)
	if outcomeOf(err) == writeFenced || errors.As(err, &owned) {
		j.queue.lose(err)
	}
	return err
}
