package recovery

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file searches the log for the messages of a send, by their IDs. verify.go calls readBack after the first send on
// a connection, to learn whether consumers can read it. resolve.go uses countStored and hasSameRecords.
//
// Usually one poll finds the first message at the planned position. Otherwise a native client has written first, the
// send was not executed, or the message is torn. A torn message cannot be read, so it is identified by what follows it:
// if position 7 is unreadable, and 8 has the send's second message, then 7 has its first.

// readBackResult is what can be read of the messages of one send.
type readBackResult struct {
	first  message.Position // the position of the first message
	count  int              // of the consecutive messages from first; 0 if the first is not readable
	logEnd message.Position
	// torn has the unreadable positions that the search has met. It is empty if the first message was found.
	torn []tornRange
	// pollOmittedMessages is true if the first message was not found, and the server has silently left messages out of
	// a poll. That suggests a misindexed partition.
	pollOmittedMessages bool
}

// tornRange is the position of an unreadable message. If the rest of the send follows it, the range includes that.
type tornRange struct {
	gaps.Range
	// Both are false if it is unknown whether the unreadable message is from the send.
	certainlyOurs, certainlyNotOurs bool
}

// storedRanges returns the ranges of the log that hold pieces of a send which is not readable as a whole, so that the
// caller can discard them. acknowledged is true if the server has confirmed the send, and messages is its number of
// messages.
func (r readBackResult) storedRanges(acknowledged bool, messages int) (parts []gaps.Range) {
	if r.count > 0 {
		return []gaps.Range{{First: r.first, Next: r.first + message.Position(r.count)}}
	}
	for _, t := range r.torn {
		// If a send of a single message is torn, no second message can identify it. But an acknowledged message must be
		// somewhere, so a torn one is taken for it, unless that is known to be another's.
		presumedOurs := acknowledged && messages == 1 && !t.certainlyNotOurs
		if t.certainlyOurs || presumedOurs {
			parts = append(parts, t.Range)
		}
	}
	return parts
}

// readBack searches the log for the sent messages, starting at the given position. A message counts as found only if a
// poll for just its position returns it, because a consumer may begin there.
func (s *Sender) readBack(ctx context.Context, from message.Position, messages []message.Message) (r readBackResult, err error) {
	first := messages[0].Header.Id
	found, err := s.hasMessage(ctx, from, first)
	if err != nil {
		return r, err
	}
	r.first = from
	if found {
		r.logEnd = s.Bounds.Snapshot().End // as of that poll
	} else {
		found, err = s.searchFirst(ctx, &r, first)
		if err != nil {
			return r, err
		}
	}
	if !found {
		err = s.attributeTorn(ctx, &r, messages)
		return r, err
	}
	r.count, err = s.countStored(ctx, r.first, r.logEnd, messages)
	return r, err
}

// hasMessage reports whether a poll for the single message at a position returns the one with the given ID.
func (s *Sender) hasMessage(ctx context.Context, position message.Position, id message.ID) (bool, error) {
	polled, err := s.IggyLog.PollAt(ctx, position, 1)
	if driver.UnreadableOrTooLarge(err) {
		return false, nil
	}
	if err != nil || len(polled.Messages) != 1 {
		return false, err
	}
	m := &polled.Messages[0]
	return message.PositionOf(m) == position && s.isLiveCopy(m, id), nil
}

// isLiveCopy reports whether m has the given ID, and is not skipped by readers. The ID alone would not do: an earlier
// send of the same batch may have arrived late, after a fence.
func (s *Sender) isLiveCopy(m *message.Message, id message.ID) bool {
	return m.Header.Id == id && !s.Hidden.FenceList().IsLateWrite(m)
}

// searchFirst searches the log from r.first to its end for the message with the given ID. It sets every field of r but
// count. One torn message makes a whole poll fail. So after such a failure it polls half as many messages, until it has
// isolated the torn one, which it adds to r.torn and skips.
func (s *Sender) searchFirst(ctx context.Context, r *readBackResult, id message.ID) (found bool, err error) {
	r.logEnd, err = s.IggyLog.RefreshEnd(ctx)
	if err != nil {
		return false, err
	}
	from := r.first
	chunk := s.Scanner.Sizes.ChunkSize() // the usual number of messages in a poll
	for from < r.logEnd {
		n := min(chunk, int64(r.logEnd-from))
		polled, err := s.IggyLog.PollAt(ctx, from, n)
		switch {
		case driver.UnreadableOrTooLarge(err) && n > 1:
			chunk = n / 2
		case driver.UnreadableOrTooLarge(err):
			r.torn = append(r.torn, tornRange{Range: gaps.Range{First: from, Next: from + 1}})
			from++
			chunk = s.Scanner.Sizes.ChunkSize()
		case err != nil:
			return false, err
		default:
			from, found, err = s.searchResponse(ctx, r, from, polled, id)
			if found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}

// searchResponse looks for the ID in polled, which is the response to a poll at the position from. If the message is
// there, it sets r.first. Otherwise it returns the position at which the search continues.
func (s *Sender) searchResponse(ctx context.Context, r *readBackResult, from message.Position, polled driver.Polled, id message.ID) (next message.Position, found bool, err error) {
	messages := stored.Between(polled.Messages, from, r.logEnd)
	if len(messages) == 0 || message.PositionOf(&messages[0]) > from { // the message at from is missing
		r.pollOmittedMessages = true
	}
	if len(messages) == 0 {
		return from + 1, false, nil
	}
	for i := range messages {
		if !s.isLiveCopy(&messages[i], id) {
			continue
		}
		// A misindexed server returns the message only together with others, so it is polled again alone.
		position := message.PositionOf(&messages[i])
		found, err = s.hasMessage(ctx, position, id)
		if err != nil {
			return 0, false, err
		}
		if found {
			r.first = position
			r.torn, r.pollOmittedMessages = nil, false
			return 0, true, nil
		}
		r.pollOmittedMessages = true
	}
	return message.PositionOf(&messages[len(messages)-1]) + 1, false, nil
}

// attributeTorn calls attribute for each range in r.torn.
func (s *Sender) attributeTorn(ctx context.Context, r *readBackResult, messages []message.Message) error {
	for i := range r.torn {
		if err := s.attribute(ctx, &r.torn[i], r.logEnd, messages); err != nil {
			return err
		}
	}
	return nil
}

// attribute finds out whether the torn message at t.First is the first message of the send. It is if the send's second
// message follows it, and t is then extended over the rest of the send. Otherwise the torn message's own ID decides, if
// Salvage can still get that message from the server.
func (s *Sender) attribute(ctx context.Context, t *tornRange, end message.Position, messages []message.Message) error {
	if len(messages) > 1 && t.Next < end {
		secondFollows, err := s.hasMessage(ctx, t.Next, messages[1].Header.Id)
		if err != nil {
			return err
		}
		if secondFollows {
			n, err := s.countStored(ctx, t.Next, end, messages[1:])
			if err != nil {
				return err
			}
			t.Next += message.Position(n)
			t.certainlyOurs = true
			return nil
		}
	}
	m, salvaged, err := s.Scanner.Damage.Salvage(ctx, t.First)
	if err != nil {
		return err
	}
	t.certainlyOurs = salvaged && s.isLiveCopy(&m, messages[0].Header.Id)
	t.certainlyNotOurs = salvaged && !t.certainlyOurs
	return nil
}

// countStored returns how many of the messages the log has in a row, given that the first is at start. A send is stored
// whole unless the server was killed during the write, so it first polls only for the last message.
func (s *Sender) countStored(ctx context.Context, start, end message.Position, messages []message.Message) (int, error) {
	last := len(messages) - 1
	if last == 0 {
		return 1, nil
	}
	lastAt := start + message.Position(last)
	if lastAt < end {
		whole, err := s.hasMessage(ctx, lastAt, messages[last].Header.Id)
		if whole || err != nil {
			return len(messages), err
		}
	}
	n := 0
	err := s.Scanner.Scan(ctx, start, min(end, lastAt+1), func(m *message.Message) bool {
		if m.Header.Id != messages[n].Header.Id || message.PositionOf(m) != start+message.Position(n) {
			return false
		}
		n++
		return true
	})
	return n, err
}

// hasSameRecords reports whether the log has these messages from the position start on. It compares their content. IDs
// would not do: they are made of the producer's sequence numbers, which it may have used for other records.
func (s *Sender) hasSameRecords(ctx context.Context, start message.Position, messages []message.Message) (bool, error) {
	n := 0
	err := s.Scanner.Scan(ctx, start, start+message.Position(len(messages)), func(m *message.Message) bool {
		if !message.SameRecord(m, &messages[message.PositionOf(m)-start]) {
			return false
		}
		n++
		return true
	})
	return n > 0 && n == len(messages), err
}
