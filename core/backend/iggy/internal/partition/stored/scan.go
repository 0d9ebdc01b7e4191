package stored

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A single poll may not return what it asks for: the response can be too large, and messages can be damaged, missing or
// written too late to count. This file reads a range of the log in spite of that. It leaves the size of each poll to
// limit.go, unreadable and omitted messages to Damage, and failed reads to holes.go.

// pollsPerFetch limits how long one fetch searches for unreadable messages. The next fetch
// continues from there.
const pollsPerFetch = 64

// TornTail is the error for damaged offsets that no readable message follows, as after a torn or failed write. It is
// not yet known whether they are lost for good, so consumers wait before them until a later message is appended.
type TornTail struct {
	Err   error
	Range gaps.Range
}

func (t TornTail) Unwrap() error { return t.Err }

func (t TornTail) Error() string { return t.Err.Error() }

// Scanner reads ranges of a log from Iggy.
//
// Invariant: it returns each message of the log once and in order, except late writes and the messages in gaps. It
// passes over an offset only if that offset is known to be one of those.
type Scanner struct {
	Partition     *part.Identity
	Hidden        *bounds.Hidden
	Sizes         *bounds.Sizes
	IggyLog       *Log
	Damage        *Damage
	MaxReplyBytes int64

	limiter limiter
}

// Fetch returns at most count messages from at up to, but excluding, until. It passes over gaps and late writes, and
// turns damaged offsets into gaps. next is the offset at which the caller continues. So if there are no messages, all
// offsets before next are to be skipped, and next equals at if Fetch has made no progress. The error is
// backend.ErrOffsetOutOfRange if the log turns out to start after at.
func (s *Scanner) Fetch(ctx context.Context, at, until message.Position, count int) (response driver.Polled, next message.Position, err error) {
	for budget := pollsPerFetch; budget > 0; {
		readable, gap := s.Hidden.Gaps.After(at)
		at = min(readable, until)
		n := min(int64(count), int64(min(until, gap)-at))
		if n <= 0 {
			break
		}
		// The server rejects any poll that includes a salvaged message. So stop before it, or return its copy.
		if salvaged, ok := s.Hidden.Gaps.FirstSalvaged(gaps.Range{First: at, Next: at + message.Position(n)}); ok {
			n = int64(message.PositionOf(&salvaged) - at)
			if n == 0 {
				return s.responseOf(salvaged), at + 1, nil
			}
		}
		budget--
		n = s.limiter.limit(ctx, s.IggyLog, at, n)
		polled, err := s.IggyLog.PollAt(ctx, at, n)
		s.limiter.observe(n, err)
		switch {
		case errors.Is(err, driver.ErrReplyTooLarge) && n > 1:
			s.Sizes.Raise(float64(s.MaxReplyBytes) / float64(n))
			count = int(max(1, n/4))
			continue
		case driver.Unreadable(err):
			salvaged, ok, err := s.Damage.isolateUnreadable(ctx, gaps.Range{First: at, Next: at + message.Position(n)}, &budget)
			var tail TornTail
			switch {
			case errors.As(err, &tail) && tail.Range.First > at:
				count = int(tail.Range.First - at) // the messages before the torn tail are served
			case err != nil:
				return driver.Polled{}, at, err
			// ok means that the unreadable message was salvaged. Return it if it is next, and else poll up to it.
			case ok && message.PositionOf(&salvaged) == at:
				return s.responseOf(salvaged), at + 1, nil
			case ok:
				count = min(count, int(message.PositionOf(&salvaged)-at))
			}
			continue
		case errors.Is(err, driver.ErrFailedRead):
			hole, err := s.IggyLog.HoleAt(ctx, s.IggyLog.Poll, at)
			return driver.Polled{}, at, cmp.Or(err, s.IggyLog.HoleError(hole))
		case err != nil:
			return driver.Polled{}, at, err
		}
		later := Between(polled.Messages, at, bounds.PastEnd)
		lacksFirst := len(later) == 0 || message.PositionOf(&later[0]) > at
		if lacksFirst {
			messages, skipped, err := s.Damage.explainOmission(ctx, at, until, later)
			if skipped {
				continue
			}
			if err != nil || len(messages) == 0 {
				return driver.Polled{}, at, err
			}
			polled = driver.Polled{Current: polled.Current, Messages: messages} // the messages belong to another response
		}
		// Iggy counts messages and not offsets. If some offsets are missing, the response reaches beyond the range.
		polled.Messages = Between(polled.Messages, at, min(until, gap))
		s.Sizes.Sample(polled.Messages)
		next = message.PositionOf(&polled.Messages[len(polled.Messages)-1]) + 1
		polled.Messages = s.Hidden.FenceList().Drop(polled.Messages)
		return polled, next, nil
	}
	return driver.Polled{}, at, nil
}

// responseOf returns a response with one salvaged message, or with none if that is a late write.
func (s *Scanner) responseOf(salvaged message.Message) driver.Polled {
	return driver.Polled{Messages: s.Hidden.FenceList().Drop([]message.Message{salvaged})}
}

// Scan visits the messages from one offset up to, but excluding, another, until visit
// returns false. It reads from Iggy, so it includes what DeleteRecords or compaction hides. It
// passes over gaps, and over what retention deletes meanwhile. visit may keep the messages.
func (s *Scanner) Scan(ctx context.Context, from, to message.Position, visit func(*message.Message) (more bool)) error {
	for from < to {
		err := s.ScanToTornTail(ctx, from, to, visit)
		tail, torn := errors.AsType[TornTail](err)
		if !torn {
			return err
		}
		from = tail.Range.Next
	}
	return nil
}

// ScanToTornTail is like Scan, but returns a TornTail error instead of passing over those offsets.
func (s *Scanner) ScanToTornTail(ctx context.Context, from, to message.Position, visit func(*message.Message) (more bool)) error {
	for from < to {
		response, next, err := s.fetchSome(ctx, from, to, int(s.Sizes.ChunkSize()))
		switch {
		case errors.Is(err, backend.ErrOffsetOutOfRange):
			next = max(s.IggyLog.KnownOrPolledStart(ctx), from+1)
		case err != nil:
			return err
		}
		for i := range response.Messages {
			if !visit(&response.Messages[i]) {
				return nil
			}
		}
		from = next
	}
	return nil
}

// FetchOrFail is Fetch for the gateway's own reads: it either makes progress, so that next is after at, or fails.
// Unlike Fetch, it passes over a TornTail. Consumers wait there until a later message is appended, and the writer
// could not append one without reading the log first.
func (s *Scanner) FetchOrFail(ctx context.Context, at, until message.Position, count int) (response driver.Polled, next message.Position, err error) {
	response, next, err = s.fetchSome(ctx, at, until, count)
	if tail, torn := errors.AsType[TornTail](err); torn {
		return driver.Polled{}, tail.Range.Next, nil
	}
	return response, next, err
}

// fetchSome is like Fetch, but returns an error if it makes no progress.
func (s *Scanner) fetchSome(ctx context.Context, at, until message.Position, count int) (response driver.Polled, next message.Position, err error) {
	response, next, err = s.Fetch(ctx, at, until, count)
	if err == nil && next == at {
		err = fmt.Errorf("%w: some records of partition %d of %s cannot be read yet", backend.ErrUnavailable, s.Partition.Index, s.Partition.IggyTopic.Name)
	}
	return response, next, err
}

// chunksBackward splits a range into chunks for Scan, and yields the last one first. It
// leaves out the gaps that scans find on the way.
func (s *Scanner) chunksBackward(from, to message.Position) iter.Seq2[message.Position, message.Position] {
	return func(yield func(first, next message.Position) bool) {
		for to = s.Hidden.Gaps.SkipBackward(to); from < to; to = s.Hidden.Gaps.SkipBackward(to) {
			first := max(from, to-message.Position(s.Sizes.ChunkSize()))
			if !yield(first, to) {
				return
			}
			to = first
		}
	}
}

// ScanBackward is like Scan, but visits the range in chunks, from the last to the first. Offsets ascend within a
// chunk.
func (s *Scanner) ScanBackward(ctx context.Context, from, to message.Position, visit func(*message.Message) (more bool)) error {
	more := true
	for first, next := range s.chunksBackward(from, to) {
		err := s.Scan(ctx, first, next, func(m *message.Message) bool {
			more = visit(m)
			return more
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// FirstMessage returns the first readable message from at to end, or nil.
func (s *Scanner) FirstMessage(ctx context.Context, at, end message.Position) (*message.Message, error) {
	for at < end {
		response, next, err := s.FetchOrFail(ctx, at, end, 1)
		if hole, ok := errors.AsType[HoleError](err); ok {
			next = hole.Next
		} else if err != nil {
			return nil, err
		}
		if len(response.Messages) > 0 {
			return &response.Messages[0], nil
		}
		at = next
	}
	return nil, nil
}

// AppendedSince returns the first position within b whose message was appended at ms or later, by the server's clock.
// It returns b.End if there is none. Iggy's own lookup by time gives only a first guess, because its result can lie
// within the batch that was appended at that time, or before it.
func (s *Scanner) AppendedSince(ctx context.Context, b bounds.Extent, ms int64) (message.Position, error) {
	if ms <= 0 || b.Start >= b.End {
		return b.Start, nil
	}
	if ms > math.MaxInt64/1000 {
		return b.End, nil
	}
	micros := uint64(ms) * 1000
	guess := b.End - 1
	polled, err := s.IggyLog.Poll(ctx, iggcon.TimestampPollingStrategy(micros), 1)
	switch {
	case err != nil && !driver.Unreadable(err):
		return 0, err
	case err == nil && len(polled.Messages) > 0:
		guess = min(max(message.PositionOf(&polled.Messages[0]), b.Start), b.End-1)
	}
	// The message at low was appended before ms, and all messages from high on were appended at ms or later.
	low, high := b.Start-1, b.End
	for next, step := guess, message.Position(1); low+1 < high; step = min(2*step, bounds.PastEnd/2) {
		m, err := s.FirstMessage(ctx, next, high)
		switch {
		case err != nil:
			return 0, err
		case m == nil || m.Header.Timestamp >= micros:
			high = next
		default:
			low = message.PositionOf(m)
		}
		// Move away from the guess in steps that double, then bisect.
		switch {
		case low < b.Start && high <= guess:
			next = max(b.Start, high-step)
		case high == b.End && low >= guess:
			next = min(b.End-1, low+step)
		default:
			next = low + (high-low)/2
		}
	}
	return high, nil
}

// Between returns the messages with offsets from first up to, but excluding, next.
func Between(messages []message.Message, first, next message.Position) []message.Message {
	for len(messages) > 0 && message.PositionOf(&messages[0]) < first {
		messages = messages[1:]
	}
	for len(messages) > 0 && message.PositionOf(&messages[len(messages)-1]) >= next {
		messages = messages[:len(messages)-1]
	}
	return messages
}
