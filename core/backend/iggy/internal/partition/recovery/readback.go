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
	base  message.Position // the offset of the first message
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
	ours, foreign bool // whose message has the offset, if that is certain
}

// parts returns the ranges that hold parts of a send that is not readable as a whole.
func (r readBack) parts(acknowledged bool, messages int) (parts []gaps.Range) {
	if r.count > 0 {
		return []gaps.Range{{First: r.base, Next: r.base + message.Position(r.count)}}
	}
	for _, t := range r.torn {
		if t.ours || acknowledged && messages == 1 && !t.foreign {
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
	} else if found, err = s.searchFirst(ctx, &r, first); err != nil {
		return r, err
	} else if !found {
		return r, s.attributeTorn(ctx, &r, messages)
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
	return err == nil && len(polled.Messages) == 1 && message.PositionOf(&polled.Messages[0]) == offset && polled.Messages[0].Header.Id == id &&
		!s.Hidden.FenceList().Voids(&polled.Messages[0]), err
}

// searchFirst searches for a message from r.base on. It sets all of r but the count.
func (s *Sender) searchFirst(ctx context.Context, r *readBack, id message.ID) (found bool, err error) {
	if r.end, err = s.Stored.RefreshEnd(ctx); err != nil {
		return false, err
	}
	for from, count := r.base, s.Scanner.Sizes.ChunkSize(); from < r.end; {
		n := min(count, int64(r.end-from))
		polled, err := s.Stored.PollAt(ctx, from, n)
		switch {
		case driver.Withheld(err) && n > 1:
			count = n / 2
		case driver.Withheld(err):
			r.torn = append(r.torn, tornRange{Range: gaps.Range{First: from, Next: from + 1}})
			from, count = from+1, s.Scanner.Sizes.ChunkSize()
		case err != nil:
			return false, err
		default:
			if from, found, err = s.searchResponse(ctx, r, from, polled, id); found || err != nil {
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
		if messages[i].Header.Id != id || s.Hidden.FenceList().Voids(&messages[i]) {
			continue
		}
		// A misindexed server returns the message only together with others.
		offset := message.PositionOf(&messages[i])
		if found, err = s.hasMessage(ctx, offset, id); err != nil {
			return 0, false, err
		}
		if found {
			r.base, r.torn, r.omitted = offset, nil, false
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
		t := &r.torn[i]
		if len(messages) > 1 && t.Next < r.end {
			second, err := s.hasMessage(ctx, t.Next, messages[1].Header.Id)
			if err != nil {
				return err
			}
			if second {
				n, err := s.countStored(ctx, t.Next, r.end, messages[1:])
				if err != nil {
					return err
				}
				t.Next, t.ours = t.Next+message.Position(n), true
				continue
			}
		}
		m, ok, err := s.Scanner.Damage.Salvage(ctx, t.First)
		if err != nil {
			return err
		}
		t.ours = ok && m.Header.Id == messages[0].Header.Id && !s.Hidden.FenceList().Voids(&m)
		t.foreign = ok && !t.ours
	}
	return nil
}

// countStored counts the messages that the log has consecutively from base, where the first
// one is. A send is stored whole, unless the server was killed during the write.
func (s *Sender) countStored(ctx context.Context, base, end message.Position, messages []message.Message) (int, error) {
	last := len(messages) - 1
	if last == 0 {
		return 1, nil
	}
	if base+message.Position(last) < end {
		if whole, err := s.hasMessage(ctx, base+message.Position(last), messages[last].Header.Id); whole || err != nil {
			return last + 1, err
		}
	}
	n := 0
	err := s.Scanner.Scan(ctx, base, min(end, base+message.Position(last)+1), func(m *message.Message) bool {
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
