package partition

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// scanBytes is about the size of one response during a scan, and scanMessages limits its count.
const (
	scanBytes    = 1 << 20
	scanMessages = 5_000
)

// pollsPerFetch limits how long one fetch searches for unreadable messages. The next fetch
// continues from there.
const pollsPerFetch = 64

// scanner reads ranges of a log from Iggy.
//
// Invariant: it returns each message of the log once and in order, and never one that is in a
// gap or is a late write. It passes an offset only if that is proven to be one of those.
type scanner struct {
	*identity
	hidden *hiddenOffsets
	sizes  *sizeEstimate
	log    *storedLog
	damage *readRecovery
}

// fetch returns at most count messages from at up to, but excluding, until. It passes over
// gaps, late writes and unreadable messages. next is the offset after what it has covered, so without
// messages everything before next is a gap. It returns backend.ErrOffsetOutOfRange if the
// log turns out to start after at.
func (s *scanner) fetch(ctx context.Context, at, until int64, count int) (response driver.Polled, next int64, err error) {
	for budget := pollsPerFetch; budget > 0; {
		readable, gap := s.hidden.gaps.After(at)
		at = min(readable, until)
		n := min(int64(count), until-at, gap-at)
		if n <= 0 {
			break
		}
		if salvaged, ok := s.hidden.gaps.FirstSalvaged(gaps.Range{First: at, Next: at + n}); ok {
			if n = offsetOf(&salvaged) - at; n == 0 {
				return driver.Polled{Messages: s.hidden.fenceList().Drop([]message.Message{salvaged})}, at + 1, nil
			}
		}
		budget--
		polled, err := s.log.pollAt(ctx, at, n)
		switch {
		case errors.Is(err, driver.ErrReplyTooLarge) && n > 1:
			s.sizes.raise(float64(s.env.cfg.MaxReplyBytes) / float64(n))
			count = int(max(1, n/4))
			continue
		case driver.Unreadable(err):
			salvaged, ok, err := s.damage.isolateUnreadable(ctx, gaps.Range{First: at, Next: at + n}, &budget)
			var tail tornTail
			switch {
			case errors.As(err, &tail) && tail.offsets.First > at:
				count = int(tail.offsets.First - at)
			case err != nil:
				return driver.Polled{}, at, err
			case ok && offsetOf(&salvaged) == at:
				return driver.Polled{Messages: s.hidden.fenceList().Drop([]message.Message{salvaged})}, at + 1, nil
			case ok:
				count = min(count, int(offsetOf(&salvaged)-at))
			}
			continue
		case err != nil:
			return driver.Polled{}, at, err
		}
		if later := between(polled.Messages, at, pastEnd); len(later) == 0 || offsetOf(&later[0]) > at {
			messages, skipped, err := s.damage.explainOmission(ctx, at, until, later)
			if skipped {
				continue
			}
			if err != nil || len(messages) == 0 {
				return driver.Polled{}, at, err
			}
			polled = driver.Polled{Current: polled.Current, Messages: messages} // of another response
		}
		polled.Messages = between(polled.Messages, at, until)
		if s.env.caps.SparseOffsets {
			// A poll counts messages, so after a gap it can reach discarded offsets.
			polled.Messages = between(polled.Messages, at, gap)
		}
		s.sizes.sample(polled.Messages)
		next = offsetOf(&polled.Messages[len(polled.Messages)-1]) + 1
		polled.Messages = s.hidden.fenceList().Drop(polled.Messages)
		return polled, next, nil
	}
	return driver.Polled{}, at, nil
}

// Scan visits the messages from one offset up to, but excluding, another, until visit
// returns false. It reads from Iggy, so it includes what DeleteRecords or compaction hides. It
// passes over gaps, and over what retention deletes meanwhile. visit may keep the messages.
func (s *scanner) Scan(ctx context.Context, from, to int64, visit func(*message.Message) (more bool)) error {
	for from < to {
		err := s.scanToTornTail(ctx, from, to, visit)
		tail, torn := errors.AsType[tornTail](err)
		if !torn {
			return err
		}
		from = tail.offsets.Next
	}
	return nil
}

// scanToTornTail is Scan, but returns a tornTail instead of passing over it.
func (s *scanner) scanToTornTail(ctx context.Context, from, to int64, visit func(*message.Message) (more bool)) error {
	for from < to {
		response, next, err := s.fetchSome(ctx, from, to, int(s.sizes.chunkSize()))
		switch {
		case errors.Is(err, backend.ErrOffsetOutOfRange):
			next = max(s.log.storedStart(ctx), from+1)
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

// fetchOrFail is fetch for the gateway's own reads. Without an error, next is after at. It
// passes over a tornTail, because the writer has to read the log before it can append the
// message that ends the wait of consumers.
func (s *scanner) fetchOrFail(ctx context.Context, at, until int64, count int) (response driver.Polled, next int64, err error) {
	response, next, err = s.fetchSome(ctx, at, until, count)
	if tail, torn := errors.AsType[tornTail](err); torn {
		return driver.Polled{}, tail.offsets.Next, nil
	}
	return response, next, err
}

// fetchSome is fetch, but returns an error if it makes no progress.
func (s *scanner) fetchSome(ctx context.Context, at, until int64, count int) (response driver.Polled, next int64, err error) {
	if response, next, err = s.fetch(ctx, at, until, count); err == nil && next == at {
		err = fmt.Errorf("%w: offset %d of partition %d of %s cannot be read yet", backend.ErrUnavailable, at, s.index, s.at.Name)
	}
	return response, next, err
}

// chunksBackward splits a range into chunks for Scan, and yields the last one first. It
// leaves out the gaps that scans find on the way.
func (s *scanner) chunksBackward(from, to int64) iter.Seq2[int64, int64] {
	return func(yield func(first, next int64) bool) {
		for to = s.hidden.gaps.Before(to); from < to; to = s.hidden.gaps.Before(to) {
			first := max(from, to-s.sizes.chunkSize())
			if !yield(first, to) {
				return
			}
			to = first
		}
	}
}

// scanBackward is Scan from the last chunk to the first. Offsets ascend within a chunk.
func (s *scanner) scanBackward(ctx context.Context, from, to int64, visit func(*message.Message) (more bool)) error {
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

// firstMessage returns the first readable message from offset to end, or nil.
func (s *scanner) firstMessage(ctx context.Context, offset, end int64) (*message.Message, error) {
	for offset < end {
		response, next, err := s.fetchOrFail(ctx, offset, end, 1)
		if err != nil {
			return nil, err
		}
		if len(response.Messages) > 0 {
			return &response.Messages[0], nil
		}
		offset = next
	}
	return nil, nil
}
