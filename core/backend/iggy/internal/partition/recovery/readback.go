package recovery

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// readBack is what can be read of the messages of one send.
type readBack struct {
	base  message.Position // the position of the first message
	count int              // of the consecutive messages from base; 0 if the first is not readable
	end   message.Position // of the log
	// torn are the unreadable offsets, if the first message was not found.
	torn []tornRange
	// omitted is true if the first message was not found, and the server omits some offsets
	// without an error.
	omitted bool
}

// tornRange is an unreadable offset, followed by the rest of the send if that is stored there.
type tornRange struct {
	gaps.Range
	// ours is true if the unreadable message is certainly from the send, and foreign if it certainly is not.
	ours, foreign bool
}

// parts returns the ranges that hold parts of a send that is not readable as a whole.
func (r readBack) parts(acknowledged bool, messages int) (parts []gaps.Range) {
	if r.count > 0 {
		return []gaps.Range{{First: r.base, Next: r.base + message.Position(r.count)}}
	}
	for _, t := range r.torn {
		// An acknowledged message must be somewhere. If it was sent alone, no later message can identify it.
		presumedOurs := acknowledged && messages == 1 && !t.foreign
		if t.ours || presumedOurs {
			parts = append(parts, t.Range)
		}
	}
	return parts
}

// readBack searches for sent messages from an offset on. Unlike Scan, it treats a message
// that cannot be polled by its offset as absent.
func (s *Sender) readBack(ctx context.Context, from message.Position, messages []message.Message) (r readBack, err error) {
	first := messages[0].Header.Id
	found, err := s.hasMessage(ctx, from, first)
	if err != nil {
		return r, err
	}
	r.base = from
	if found {
		r.end = s.Bounds.Snapshot().End // as of that poll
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
	r.count, err = s.countStored(ctx, r.base, r.end, messages)
	return r, err
}

// hasMessage reports whether a poll of one offset returns exactly the message with an id.
func (s *Sender) hasMessage(ctx context.Context, offset message.Position, id message.ID) (bool, error) {
	polled, err := s.Stored.PollAt(ctx, offset, 1)
	if driver.Withheld(err) {
		return false, nil
	}
	if err != nil || len(polled.Messages) != 1 {
		return false, err
	}
	m := &polled.Messages[0]
	return message.PositionOf(m) == offset && s.isLiveCopy(m, id), nil
}

// isLiveCopy reports whether a message has an ID, and is not a late write that a fence hides.
func (s *Sender) isLiveCopy(m *message.Message, id message.ID) bool {
	return m.Header.Id == id && !s.Hidden.FenceList().Voids(m)
}

// searchFirst searches for a message from r.base on. It sets all of r but the count. One torn message
// makes a whole poll fail, so it halves a failing poll until it has found that message.
func (s *Sender) searchFirst(ctx context.Context, r *readBack, id message.ID) (found bool, err error) {
	r.end, err = s.Stored.RefreshEnd(ctx)
	if err != nil {
		return false, err
	}
	from := r.base
	chunk := s.Scanner.Sizes.ChunkSize()
	for from < r.end {
		n := min(chunk, int64(r.end-from))
		polled, err := s.Stored.PollAt(ctx, from, n)
		switch {
		case driver.Withheld(err) && n > 1:
			chunk = n / 2
		case driver.Withheld(err):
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

// searchResponse searches the response to a poll from an offset on. It returns the offset
// after what the response covers.
func (s *Sender) searchResponse(ctx context.Context, r *readBack, from message.Position, polled driver.Polled, id message.ID) (next message.Position, found bool, err error) {
	messages := stored.Between(polled.Messages, from, r.end)
	if len(messages) == 0 || message.PositionOf(&messages[0]) > from {
		r.omitted = true
	}
	if len(messages) == 0 {
		return from + 1, false, nil
	}
	for i := range messages {
		if !s.isLiveCopy(&messages[i], id) {
			continue
		}
		// A misindexed server returns the message only together with others, so it is polled again alone.
		offset := message.PositionOf(&messages[i])
		found, err = s.hasMessage(ctx, offset, id)
		if err != nil {
			return 0, false, err
		}
		if found {
			r.base = offset
			r.torn, r.omitted = nil, false
			return 0, true, nil
		}
		r.omitted = true
	}
	return message.PositionOf(&messages[len(messages)-1]) + 1, false, nil
}

// attributeTorn finds out which unreadable offsets belong to the sent messages, and how
// many of the other messages follow them.
func (s *Sender) attributeTorn(ctx context.Context, r *readBack, messages []message.Message) error {
	for i := range r.torn {
		if err := s.attribute(ctx, &r.torn[i], r.end, messages); err != nil {
			return err
		}
	}
	return nil
}

// attribute finds out whether a torn message is the first of the sent ones. It is if the second follows it.
// Otherwise its ID decides, if that can be salvaged.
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
			t.ours = true
			return nil
		}
	}
	m, salvaged, err := s.Scanner.Damage.Salvage(ctx, t.First)
	if err != nil {
		return err
	}
	t.ours = salvaged && s.isLiveCopy(&m, messages[0].Header.Id)
	t.foreign = salvaged && !t.ours
	return nil
}

// countStored counts the messages that the log has consecutively from base, where the first
// one is. A send is stored whole, unless the server was killed during the write.
func (s *Sender) countStored(ctx context.Context, base, end message.Position, messages []message.Message) (int, error) {
	last := len(messages) - 1
	if last == 0 {
		return 1, nil
	}
	lastAt := base + message.Position(last)
	if lastAt < end {
		whole, err := s.hasMessage(ctx, lastAt, messages[last].Header.Id)
		if whole || err != nil {
			return len(messages), err
		}
	}
	n := 0
	err := s.Scanner.Scan(ctx, base, min(end, lastAt+1), func(m *message.Message) bool {
		if m.Header.Id != messages[n].Header.Id || message.PositionOf(m) != base+message.Position(n) {
			return false
		}
		n++
		return true
	})
	return n, err
}

// hasMessages reports whether the log has these messages from base on. It compares their
// content, because another batch may have had the same sequences.
func (s *Sender) hasMessages(ctx context.Context, base message.Position, messages []message.Message) (bool, error) {
	n := 0
	err := s.Scanner.Scan(ctx, base, base+message.Position(len(messages)), func(m *message.Message) bool {
		if !message.SameRecord(m, &messages[message.PositionOf(m)-base]) {
			return false
		}
		n++
		return true
	})
	return n > 0 && n == len(messages), err
}
