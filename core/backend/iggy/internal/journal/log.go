package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// replyTarget is the target response size of a replay poll, in bytes.
	replyTarget = 4 << 20
	// maxPoll bounds the messages of one poll.
	maxPoll = 4096
	// firstPoll is how many messages are requested while their size is unknown.
	firstPoll = 16
	// emptyPolls is how often an expected offset is polled before it is skipped.
	emptyPolls = 5
	// longRun is how many consecutive missing offsets get all of those polls.
	longRun = 3
)

var (
	// errShort means that the log is shorter than it was.
	errShort = errors.New("the Iggy server has lost the end of the journal")
	// errGone means that the topic does not exist.
	errGone = errors.New("the journal's topic is gone")
)

// topicLog reads and writes the topic of one generation. It applies each record that it reads to its state.
//
// Most of its code deals with polls that return less than the log has. Iggy can be slow to show a write, a
// torn write leaves offsets that can never be read, and a cluster's node can lag. An offset is therefore
// skipped only after several polls. If it held an acknowledged record, the sequence numbers of later
// records reveal that loss (state.go).
type topicLog struct {
	follower *Follower // is told of successful polls; may be nil
	server   driver.Storage
	layout   driver.Layout
	// sparse is true if the server can leave gaps between offsets, as Iggy does from 0.9 on.
	sparse bool
	// denseIfSynced is true if it leaves none in a synced topic (v010_index.go).
	denseIfSynced bool
	// unordered is true if no poll can show that an unanswered send will never be stored (stale.go).
	unordered bool
	// stale is true if polls can lag, as on a cluster. They are then checked against next and minEnd (stale.go).
	stale  bool
	minEnd uint64 // an offset that the log is known to have reached
	at     driver.Topic
	log    *zap.Logger
	state  *state
	next   uint64 // the offset of the next message to read
	// tail is the ID of the message before next, or zero if that message could not be read.
	tail iggcon.MessageID
	// written is the time of the last valid record that was polled, by the later of its writer's clock and the server's.
	written time.Time
	// markedAt is when the server stored the mark. age is the time from then to the last valid record that
	// was polled, so the generation has been authoritative for at least that long.
	markedAt time.Time
	age      time.Duration
	// limit bounds the messages of the next poll.
	limit uint64
	// found is the offset of the last message that a poll from that very offset has returned (v08_misread.go).
	found uint64
	// skipping is true while the last offsets before next were skipped. hole is the first of them.
	skipping bool
	hole     uint64
	skips    int // how often offsets have been skipped
	// misread is true if messages can only be polled from an earlier offset (v08_misread.go).
	misread bool
	// short is true if the server has lost the end of the log, which takes no writes until a repair has reread it.
	short bool
	// obsolete is true if a new generation should replace this one before the next commit.
	obsolete bool
	// voidable is true if the claim follows skipped or lost records. If they reappeared, they would void
	// the claim and everything after it, so this generation takes no commits.
	voidable bool
}

func newTopicLog(server driver.Storage, stream string, number uint64, log *zap.Logger) *topicLog {
	caps := server.Capabilities()
	return &topicLog{
		server: server, layout: caps.Layout, sparse: caps.SparseOffsets, denseIfSynced: caps.DenseIfSynced, unordered: caps.Unordered(), stale: caps.StaleReads,
		at: driver.Topic{Stream: stream, Name: topicName(number)}, log: log, state: newState(), limit: firstPoll,
	}
}

func (l *topicLog) number() uint64 { return generationOf(l.at.Name) }

// entry is a record that is being written to a log.
type entry struct {
	rec     record
	id      iggcon.MessageID
	payload []byte // nil until it has a sequence number
	stored  bool   // it is in the log, and valid
}

func newEntry(rec record) *entry { return &entry{rec: rec, id: iggcon.MessageID(uuid.New())} }

// missing returns the entries that are not known to be stored.
func missing(entries []*entry) []*entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e *entry) bool { return e.stored })
}

// send assigns sequence numbers and sends the entries in one request.
func (l *topicLog) send(ctx context.Context, owner uuid.UUID, entries []*entry) (driver.Receipt, error) {
	messages := make([]iggcon.IggyMessage, len(entries))
	now, first := uint64(time.Now().UnixMicro()), l.state.seq
	for i, e := range entries {
		if e.payload == nil {
			e.rec.owner, e.rec.seq, e.rec.acked = owner, first+uint64(i)+1, first
			e.payload = e.rec.encode()
		}
		messages[i].Header = iggcon.MessageHeader{Id: e.id, OriginTimestamp: now, PayloadLength: uint32(len(e.payload))}
		messages[i].Payload = e.payload
	}
	run := driver.Encode(l.layout, messages)
	defer run.Release()
	return l.server.Send(ctx, l.at, 0, run)
}

// catchUp reads the log's new records, and marks the entries in flight that it finds as stored.
// acknowledged is true if the server has acknowledged all entries that are not yet marked.
func (l *topicLog) catchUp(ctx context.Context, entries []*entry, acknowledged bool) error {
	left := missing(entries)
	if acknowledged {
		alone, err := l.areOnlyNewRecords(ctx, left)
		if err != nil {
			return err
		}
		if alone {
			return l.takeOwn(left)
		}
	}
	end, err := l.end(ctx)
	if err != nil {
		return err
	}
	if end < l.next {
		return fmt.Errorf("%w: topic %s ends at offset %d, but had reached %d", errShort, l.at.Name, end, l.next)
	}
	if err := l.checkTail(ctx); err != nil {
		return err
	}
	byID := make(map[iggcon.MessageID]*entry, len(left))
	for _, e := range left {
		byID[e.id] = e
	}
	return l.read(ctx, end, func(id iggcon.MessageID, _ *record) {
		if e := byID[id]; e != nil {
			e.stored = true
		}
	})
}

// areOnlyNewRecords reports whether the acknowledged entries are the only new records in the log. Besides comparing
// the log end offset, it reads the first entry back, because after a torn write the server acknowledges the next
// message and cannot return it.
func (l *topicLog) areOnlyNewRecords(ctx context.Context, entries []*entry) (bool, error) {
	p, err := l.poll(ctx, l.next, 1)
	if err != nil {
		if driver.Unreadable(err) {
			err = nil
		}
		return false, err
	}
	if len(p.Messages) == 0 {
		return false, nil
	}
	first := &p.Messages[0].Header
	beginsWithOurs := first.Id == entries[0].id && first.Offset == l.next
	endsWithOurs := p.Current+1 == l.next+uint64(len(entries))
	return beginsWithOurs && endsWithOurs, nil
}

// checkTail checks that the log still has the same message before next. A log
// that was truncated and has grown again has a different one.
func (l *topicLog) checkTail(ctx context.Context) error {
	// Nothing has been read yet, or the last offset was skipped, so there is nothing to compare.
	if l.tail == (iggcon.MessageID{}) {
		return nil
	}
	p, err := l.poll(ctx, l.next-1, 1)
	switch {
	case err != nil && !driver.Unreadable(err):
		return err
	// The poll has not returned the message. The log may be misread, the node may lag, or the message is lost.
	case err != nil || len(p.Messages) == 0 || p.Messages[0].Header.Offset != l.next-1:
		if there, err := l.hasTailFromFound(ctx); there || err != nil {
			return err
		}
		if l.stale {
			return errStale
		}
	case p.Messages[0].Header.Id == l.tail:
		return nil
	}
	return fmt.Errorf("%w: topic %s has a different message at offset %d", errShort, l.at.Name, l.next-1)
}

// takeOwn applies entries that are known to be the only new records.
func (l *topicLog) takeOwn(entries []*entry) error {
	for _, e := range entries {
		valid, err := l.state.apply(l.next, &e.rec)
		if err != nil {
			return l.damaged(l.next, err)
		}
		e.stored = valid
		l.count(e.id, len(e.payload))
	}
	return nil
}

// count moves past a message, whether its record was valid or not.
func (l *topicLog) count(id iggcon.MessageID, bytes int) {
	l.next++
	l.tail, l.skipping = id, false
	l.state.records++
	l.state.bytes += int64(bytes)
}

// end polls for the log end offset. A response has the offset of the last message, which is 0 both for
// an empty log and for one with a single message. A second poll tells those apart.
func (l *topicLog) end(ctx context.Context) (uint64, error) {
	p, err := l.poll(ctx, math.MaxUint64, 1)
	if err != nil || p.Current > 0 {
		return p.Current + 1, err
	}
	p, err = l.poll(ctx, 0, 1)
	if driver.Unreadable(err) || err == nil && len(p.Messages) > 0 {
		return 1, nil
	}
	return 0, err
}

// poll polls from an offset. It returns errStale for an outdated response, and keeps l.found up to date.
func (l *topicLog) poll(ctx context.Context, offset uint64, count uint64) (driver.Polled, error) {
	p, err := l.server.Poll(ctx, l.at, 0, iggcon.OffsetPollingStrategy(offset), uint32(count))
	if err == nil {
		l.follower.responded()
		err = l.checkFresh(offset, p)
	}
	if err == nil {
		p, err = l.rejectGap(ctx, offset, p)
	}
	if err == nil && len(p.Messages) > 0 && p.Messages[0].Header.Offset == offset {
		l.found = offset
	}
	return p, err
}

// read applies all messages before end, and calls seen for each valid record.
func (l *topicLog) read(ctx context.Context, end uint64, seen func(iggcon.MessageID, *record)) error {
	empty := 0 // consecutive polls of the offset next that have returned nothing
	l.minEnd = max(l.minEnd, end)
	for l.next < end {
		n := min(l.limit, end-l.next)
		p, err := l.poll(ctx, l.next, n)
		gotNothing := err == nil && len(p.Messages) == 0
		unreadable := driver.Unreadable(err)
		switch {
		case l.sparse && gotNothing && l.next == 0 && p.Current+1 == end:
			// The driver has checked that the log is empty. A power failure can leave it so, and keep its offsets.
			l.skip(end, errors.New("the topic has lost all its messages"))
		case l.sparse && (unreadable || gotNothing):
			return driver.FailedRead(l.at, 0) // only a later message proves a gap
		case n > 1 && (unreadable || gotNothing || errors.Is(err, driver.ErrReplyTooLarge)):
			// One message of a failed write makes the server return nothing for the whole range.
			l.limit = n / 2
		case unreadable:
			if err := l.recoverOrSkip(ctx, end, err, seen); err != nil {
				return err
			}
		case err != nil:
			return err
		case gotNothing:
			if empty, err = l.handleEmptyPoll(ctx, end, empty+1, seen); err != nil {
				return err
			}
		case l.sparse && p.Messages[0].Header.Offset >= end:
			// The next message lies beyond end, so the rest of the range is a gap.
			l.next, l.tail = end, iggcon.MessageID{}
		default:
			if err := l.takeAll(p.Messages, end, seen); err != nil {
				return err
			}
			empty = 0
		}
	}
	return nil
}

// handleEmptyPoll is called when the single offset next has been polled empty times without a result. The server may be
// slow to show the message, may be unable to find it by its offset, or may not have it. So handleEmptyPoll pauses, reads
// the message from an earlier offset, or skips it. It returns empty, or 0 if it has moved on.
func (l *topicLog) handleEmptyPoll(ctx context.Context, end uint64, empty int, seen func(iggcon.MessageID, *record)) (int, error) {
	isLastPoll := empty >= l.pollLimit(end)
	if l.misread || isLastPoll {
		if there, err := l.readFromFound(ctx, end, seen); there || err != nil {
			return 0, err
		}
	}
	if isLastPoll {
		l.skip(l.next+1, errors.New("no message at this offset"))
		return 0, nil
	}
	return empty, pause(ctx, empty)
}

// pollLimit returns how many empty polls it takes to skip the offset at next. Inside
// a long run of missing offsets, as left by a torn segment or failed writes, one is
// enough. The start of the run and the end of the log get all polls, in case the
// server is just slow to show them.
func (l *topicLog) pollLimit(end uint64) int {
	inLongRun := l.skipping && (l.misread || l.next-l.hole >= longRun)
	isLastOffset := l.next+1 >= end
	if inLongRun && !isLastOffset {
		return 1
	}
	return emptyPolls
}

// recoverOrSkip handles a message at next that cannot be polled. It reads it from an earlier offset, or else skips it.
func (l *topicLog) recoverOrSkip(ctx context.Context, end uint64, cause error, seen func(iggcon.MessageID, *record)) error {
	there, err := l.readFromFound(ctx, end, seen)
	if err == nil && !there {
		l.skip(l.next+1, cause)
	}
	return err
}

// skip gives up the offsets from next up to to. Later records reveal whether a valid one was stored there.
func (l *topicLog) skip(to uint64, cause error) {
	l.log.Warn("skipping unreadable offsets in the journal", zap.String("topic", l.at.Name),
		zap.Uint64("from", l.next), zap.Uint64("before", to), zap.Error(cause))
	l.skips++
	if !l.skipping {
		l.skipping, l.hole = true, l.next
	}
	l.next, l.tail = to, iggcon.MessageID{}
}

// takeAll applies the polled messages from next up to end, and adapts the size of the next poll to them.
func (l *topicLog) takeAll(messages []iggcon.IggyMessage, end uint64, seen func(iggcon.MessageID, *record)) error {
	size := 0
	for i := range messages {
		m := &messages[i]
		if m.Header.Offset >= end {
			break
		}
		if m.Header.Offset < l.next {
			continue
		}
		if m.Header.Offset > l.next {
			if !l.sparse {
				l.skip(m.Header.Offset, errors.New("gap in offsets"))
			}
			l.next = m.Header.Offset // the records' sequence numbers reveal a loss
		}
		if err := l.take(m, seen); err != nil {
			return err
		}
		size += len(m.Payload)
	}
	fits := uint64(replyTarget * len(messages) / max(size, 1))
	l.limit = max(1, min(l.limit*2, fits, maxPoll))
	return nil
}

// take applies one polled message.
func (l *topicLog) take(m *iggcon.IggyMessage, seen func(iggcon.MessageID, *record)) error {
	r, err := decode(m.Payload)
	if errors.Is(err, errForeign) {
		l.log.Warn("ignoring a message in the journal that no gateway wrote",
			zap.String("topic", l.at.Name), zap.Uint64("offset", m.Header.Offset))
		l.count(m.Header.Id, len(m.Payload))
		return nil
	}
	valid := false
	if err == nil {
		valid, err = l.state.apply(m.Header.Offset, &r)
	}
	if err != nil {
		return l.damaged(m.Header.Offset, err)
	}
	if valid {
		l.written = time.UnixMicro(int64(max(m.Header.OriginTimestamp, m.Header.Timestamp))) // #nosec G115 -- any value will do
	}
	if valid && l.state.marked {
		appended := time.UnixMicro(int64(m.Header.Timestamp)) // #nosec G115 -- any value will do
		l.markedAt = cmp.Or(l.markedAt, appended)
		l.age = appended.Sub(l.markedAt)
	}
	if valid && seen != nil {
		seen(m.Header.Id, &r)
	}
	l.count(m.Header.Id, len(m.Payload))
	return nil
}

// checkUnused is called for a log in which no record was found. It returns an error if the log's offsets show
// that it once had some, so that a journal which has lost everything is not taken for a new one.
func (l *topicLog) checkUnused() error {
	if !l.sparse || !l.skipping {
		return nil
	}
	return fmt.Errorf("%w: topic %s has lost all its records, including any committed offsets, groups, configs, users and ACLs; %s", backend.ErrStorage, l.at.Name, lossRemedy)
}

// damaged returns the error for a record that cannot be decoded or applied.
func (l *topicLog) damaged(offset uint64, err error) error {
	return fmt.Errorf("%w: stream %s, topic %s, offset %d: %w", backend.ErrStorage, l.at.Stream, l.at.Name, offset, err)
}

// replay reads the whole log.
func (l *topicLog) replay(ctx context.Context, seen func(iggcon.MessageID, *record)) error {
	end, err := l.end(ctx)
	if err != nil {
		return err
	}
	return l.read(ctx, end, seen)
}

// notFound reports whether err means a missing stream, topic or partition.
func notFound(err error) bool {
	switch driver.Code(err) {
	case ierror.StreamIdNotFoundCode, ierror.StreamNameNotFoundCode, ierror.TopicIdNotFoundCode,
		ierror.TopicNameNotFoundCode, ierror.PartitionNotFoundCode:
		return true
	}
	return false
}

var retries = backoff.Policy{First: 10 * time.Millisecond, Max: 500 * time.Millisecond}

// pause sleeps with exponential backoff.
func pause(ctx context.Context, attempt int) error {
	return backoff.Sleep(ctx, retries.Delay(attempt+1))
}
