package recovery

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// This file reads a send back: it searches the log for the IDs of the sent messages, to learn whether consumers can read
// them. A message counts as readable only if a poll for just its position returns it, because a consumer may begin there.
//
// Usually one poll finds the first message at the planned position. Otherwise a native client has written first, the
// send was not executed, or the message is torn. A torn message cannot be read, so it is identified by what follows it:
// if position 7 is unreadable, and 8 has the send's second message, then 7 has its first.

// readBackResult is what the log has of one send.
type readBackResult struct {
	logEnd message.Position

	// If the send's first message is readable, these are its position, and how many of the messages are there in a row.
	first         message.Position
	readableCount int

	// Otherwise, these are the torn messages that the search has met, and whether the server has silently left messages
	// out of a poll, as it does in a misindexed partition.
	torn                []tornRange
	pollOmittedMessages bool
}

// tornRange is the position of a torn message. If the rest of the send follows it, the range includes that.
type tornRange struct {
	gaps.Range
	origin origin
}

type origin int

const (
	unknownOrigin origin = iota
	fromThisSend
	fromAnotherSend
)

// readBack searches the log for the sent messages, from a position on.
func (s *Sender) readBack(ctx context.Context, from message.Position, sent []message.Message) (readBackResult, error) {
	search := logSearch{sender: s, firstID: sent[0].Header.Id}
	found, err := search.findFirstMessage(ctx, from)
	result := search.result
	if err != nil {
		return result, err
	}
	if found {
		result.readableCount, err = s.countStored(ctx, result.first, result.logEnd, sent)
		return result, err
	}
	for i := range result.torn {
		if err := s.findOrigin(ctx, &result.torn[i], result.logEnd, sent); err != nil {
			return result, err
		}
	}
	return result, nil
}

// logSearch is a search for the first message of a send. Its methods note in result what they learn.
type logSearch struct {
	sender  *Sender
	firstID message.ID
	result  readBackResult
}

// findFirstMessage tries the position from, and then searches the rest of the log.
func (l *logSearch) findFirstMessage(ctx context.Context, from message.Position) (found bool, err error) {
	found, err = l.sender.isReadableAt(ctx, from, l.firstID)
	if err != nil {
		return false, err
	}
	if found {
		l.result.first = from
		l.result.logEnd = l.sender.Bounds.Snapshot().End // as of that poll
		return true, nil
	}
	l.result.logEnd, err = l.sender.IggyLog.RefreshEnd(ctx)
	if err != nil {
		return false, err
	}
	return l.searchToLogEnd(ctx, from)
}

// searchToLogEnd polls the log in chunks. One torn message makes a whole poll fail. So after such a failure it polls half
// as many messages, until it has isolated the torn one, which it notes and skips.
func (l *logSearch) searchToLogEnd(ctx context.Context, from message.Position) (found bool, err error) {
	chunkSize := l.sender.Scanner.Sizes.ChunkSize()
	for from < l.result.logEnd {
		pollSize := min(chunkSize, int64(l.result.logEnd-from))
		polled, err := l.sender.IggyLog.PollAt(ctx, from, pollSize)
		unreadable := driver.UnreadableOrTooLarge(err)
		switch {
		case unreadable && pollSize > 1:
			chunkSize = pollSize / 2
		case unreadable:
			l.result.torn = append(l.result.torn, tornRange{Range: rangeOf(from, 1)})
			from++
			chunkSize = l.sender.Scanner.Sizes.ChunkSize()
		case err != nil:
			return false, err
		default:
			from, found, err = l.searchResponse(ctx, from, polled)
			if found || err != nil {
				return found, err
			}
		}
	}
	return false, nil
}

// searchResponse searches the response to a poll that began at from. If the message is not there, it returns the position
// at which the search continues.
func (l *logSearch) searchResponse(
	ctx context.Context, from message.Position, polled driver.Polled,
) (next message.Position, found bool, err error) {
	messages := stored.Between(polled.Messages, from, l.result.logEnd)
	if len(messages) == 0 {
		l.result.pollOmittedMessages = true
		return from + 1, false, nil
	}
	if message.PositionOf(&messages[0]) > from {
		l.result.pollOmittedMessages = true
	}
	for i := range messages {
		if !l.sender.isLiveCopy(&messages[i], l.firstID) {
			continue
		}
		// In a misindexed partition, the server returns the message only together with others. So poll it again alone.
		position := message.PositionOf(&messages[i])
		readable, err := l.sender.isReadableAt(ctx, position, l.firstID)
		if err != nil {
			return 0, false, err
		}
		if readable {
			l.result = readBackResult{first: position, logEnd: l.result.logEnd}
			return 0, true, nil
		}
		l.result.pollOmittedMessages = true
	}
	return message.PositionOf(&messages[len(messages)-1]) + 1, false, nil
}

// isReadableAt reports whether a poll for the single message at a position returns the one with the given ID.
func (s *Sender) isReadableAt(ctx context.Context, position message.Position, id message.ID) (bool, error) {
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

// isLiveCopy reports whether m has the given ID, and no fence hides it. The ID alone would not do, because an earlier
// send of the same batch may have arrived late.
func (s *Sender) isLiveCopy(m *message.Message, id message.ID) bool {
	return m.Header.Id == id && !s.Hidden.FenceList().IsLateWrite(m)
}

// countStored returns how many of the sent messages the log has in a row, given that it has the first at the position
// first. A send is stored whole unless the server was killed during the write, so one poll for its last message usually
// decides.
func (s *Sender) countStored(ctx context.Context, first, logEnd message.Position, sent []message.Message) (int, error) {
	if len(sent) == 1 {
		return 1, nil
	}
	last := first + message.Position(len(sent)-1)
	if last < logEnd {
		whole, err := s.isReadableAt(ctx, last, sent[len(sent)-1].Header.Id)
		if whole || err != nil {
			return len(sent), err
		}
	}
	count := 0
	err := s.Scanner.Scan(ctx, first, min(logEnd, last+1), func(m *message.Message) bool {
		isNext := m.Header.Id == sent[count].Header.Id && message.PositionOf(m) == first+message.Position(count)
		if isNext {
			count++
		}
		return isNext
	})
	return count, err
}

// findOrigin finds out whether a torn message is the first of the sent ones, and notes that in torn. It is if the second
// follows it. Otherwise the torn message's own ID decides, if the driver can still salvage that from the server.
func (s *Sender) findOrigin(ctx context.Context, torn *tornRange, logEnd message.Position, sent []message.Message) error {
	if len(sent) > 1 && torn.Next < logEnd {
		secondFollows, err := s.isReadableAt(ctx, torn.Next, sent[1].Header.Id)
		if err != nil {
			return err
		}
		if secondFollows {
			followingCount, err := s.countStored(ctx, torn.Next, logEnd, sent[1:])
			if err != nil {
				return err
			}
			torn.Next += message.Position(followingCount)
			torn.origin = fromThisSend
			return nil
		}
	}
	tornMessage, salvaged, err := s.Scanner.Damage.Salvage(ctx, torn.First)
	if err != nil || !salvaged {
		return err
	}
	torn.origin = fromAnotherSend
	if s.isLiveCopy(&tornMessage, sent[0].Header.Id) {
		torn.origin = fromThisSend
	}
	return nil
}

// storedParts returns the ranges of the log that hold parts of the send, whether they are readable or torn.
func (r readBackResult) storedParts(sentCount int, acknowledged bool) (parts []gaps.Range) {
	if r.readableCount > 0 {
		return []gaps.Range{rangeOf(r.first, r.readableCount)}
	}
	// A send of one message has no second one to identify it. But if it was acknowledged, it must be somewhere, so a torn
	// message of unknown origin is taken for it.
	claimsUnknown := acknowledged && sentCount == 1
	for _, torn := range r.torn {
		if torn.origin == fromThisSend || torn.origin == unknownOrigin && claimsUnknown {
			parts = append(parts, torn.Range)
		}
	}
	return parts
}
