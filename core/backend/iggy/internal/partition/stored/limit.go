package stored

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/bounds"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A poll takes only a count, and the server holds several copies of its response. Callers derive the
// count from the mean size of recent messages, which says nothing about the next ones. The count is
// therefore lowered:
//
//   - to the sizes in the partition's profile;
//   - where that has none and the log is not small, to smallCount at first, and then to the result of a survey;
//   - after a timeout, to a fraction that grows back.

const (
	// smallCount is a count that is safe for messages of Kafka's default maximum size.
	smallCount = 32
	// surveyInterval is the least time between two surveys, so that they cost readers at the end nothing.
	surveyInterval = 10 * time.Second
	// A message is large if it has largeFactor times the mean size.
	largeFactor = 4
	// A timeout divides the count by timeoutDivisor. Each successful poll then adds a quarter.
	timeoutDivisor = 16
)

// limiter lowers the counts of a partition's polls. The zero value is ready for use.
type limiter struct {
	ceiling atomic.Int64                // 0 if no poll has timed out
	large   atomic.Pointer[bounds.Span] // the last run of large messages that a survey has found

	mu         sync.Mutex // held during a survey; nobody waits for it
	started    bool
	surveyed   message.Position // the log end offset at the last survey
	surveyedAt time.Time
}

// limit returns how many of count messages from an offset on to poll.
func (l *limiter) limit(ctx context.Context, log *Log, at message.Position, count int64) int64 {
	if ceiling := l.ceiling.Load(); ceiling > 0 {
		count = min(count, ceiling)
	}
	sizes := log.Sizes
	room := max(bounds.SafePollBytes, 2*count*sizes.MeanSize())
	count, known := sizes.Profile.Fit(at, count, room)
	if known {
		return count
	}
	if next := at + message.Position(count); count > smallCount {
		sizes.Seed(ctx)
		if sizes.MayBeLarge(next) && !l.prepare(ctx, log, next) {
			return smallCount
		}
	}
	if large := l.large.Load(); large != nil {
		count, _ = large.Fit(at, count, room)
	}
	return count
}

// prepare surveys the log if a poll up to an offset needs that. It returns false for the first poll,
// and during another caller's survey.
func (l *limiter) prepare(ctx context.Context, log *Log, next message.Position) bool {
	if !l.mu.TryLock() {
		return false
	}
	defer l.mu.Unlock()
	if !l.started {
		l.started = true
		return false
	}
	if next > l.surveyed && time.Since(l.surveyedAt) >= surveyInterval {
		if b := log.Bounds.Positions(); l.survey(ctx, log, max(b.Start, l.surveyed), b.End) == nil {
			l.surveyed, l.surveyedAt = b.End, time.Now()
		}
	}
	return true
}

// survey looks at the last messages of a range. If they are large, it bisects for where such messages begin.
func (l *limiter) survey(ctx context.Context, log *Log, low, end message.Position) error {
	high := max(low, end-2)
	size, err := sizeAt(ctx, log, high)
	if err != nil || size < largeFactor*log.Sizes.MeanSize() {
		return err
	}
	for int64(high-low) > max(1, bounds.SafePollBytes/size) {
		middle := low + (high-low)/2
		switch found, err := sizeAt(ctx, log, middle); {
		case err != nil:
			return err
		case found*largeFactor > size:
			high = middle
		default:
			low = middle
		}
	}
	l.large.Store(&bounds.Span{First: low, Next: end, Bytes: int64(end-low) * size})
	return nil
}

// sizeAt returns the size of the larger of two messages, because one may be a transaction marker.
// It returns 0 if the server cannot read them.
func sizeAt(ctx context.Context, log *Log, at message.Position) (size int64, err error) {
	polled, err := log.PollAt(ctx, at, 2)
	if driver.UnreadableOrTooLarge(err) {
		return 0, nil
	}
	for i := range polled.Messages {
		size = max(size, message.Size(&polled.Messages[i]))
	}
	return size, err
}

// observe adapts the ceiling to the result of a poll for count messages.
func (l *limiter) observe(count int64, err error) {
	switch {
	case errors.Is(err, driver.ErrTimeout) && count > 1:
		l.ceiling.Store(max(1, count/timeoutDivisor))
	case err == nil:
		l.ceiling.CompareAndSwap(count, count+count/4+1)
	}
}
