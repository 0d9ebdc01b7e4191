package retention

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
)

// Message is a stored message.
type Message struct{ Offset, Size int64 }

// Log is one partition.
type Log interface {
	// Bounds asks for the bounds that clients see.
	Bounds(ctx context.Context) (backend.Bounds, error)
	// KnownStart returns a number that falls when the start that clients see moves back. It sends no request.
	KnownStart() int64
	// NotBefore returns a time in ms since the epoch before which no message was appended. It sends no request.
	NotBefore() (ms int64, ok bool)
	// Scan visits the stored messages between two offsets in order, until visit
	// returns false.
	Scan(ctx context.Context, from, to int64, visit func(Message) bool) error
	// FirstAppended returns when the first message between two offsets was appended, in
	// ms since the epoch.
	FirstAppended(ctx context.Context, from, to int64) (ms int64, found bool, err error)
	// AppendedSince returns the first offset that was appended at or after a time in
	// ms since the epoch, or the log end offset.
	AppendedSince(ctx context.Context, ms int64) (int64, error)
	// DeleteBefore moves the log start offset durably. It fails if the log has been
	// truncated since Bounds was called.
	DeleteBefore(ctx context.Context, offset int64) error
	// Evicted is called after DeleteBefore if it was retention.bytes that removed the messages before an offset.
	Evicted(ctx context.Context, before int64)
}

// Usage is what the server stores of a partition. The zero value is an empty log.
type Usage struct{ End, Messages, Bytes int64 }

// Limits are a topic's retention.ms and retention.bytes. A negative one is unlimited.
type Limits struct{ Ms, Bytes int64 }

// Topic is a topic whose retention the gateway applies.
type Topic struct {
	ID     uuid.UUID
	Name   string
	Limits Limits
	// Messages and Bytes are the server's totals. They change when anyone appends, so
	// an idle topic needs no request of its own.
	Messages, Bytes int64
	// Usage asks the server about each partition.
	Usage func(ctx context.Context) ([]Usage, error)
	// Partitions has nil for those that this gateway does not serve.
	Partitions []Log
}

const (
	// Interval is the time between rounds.
	Interval = 2 * time.Second
	// workers bounds the concurrent requests. Their journal commits share a send.
	workers = 8
	// roundScanBytes is about how much one round reads to measure logs. Each partition
	// may read minScanBytes in any case.
	roundScanBytes = 128 << 20
	minScanBytes   = 1 << 20
)

// Enforcer applies retention. Its rounds must not overlap.
type Enforcer struct {
	now      func() time.Time
	log      *zap.Logger
	topics   map[uuid.UUID]*topic
	failures rate.Sometimes
}

// topic is what the enforcer remembers of a topic between rounds.
type topic struct {
	limits          Limits
	messages, bytes int64
	partitions      []*partition
}

// New returns an enforcer.
func New(now func() time.Time, log *zap.Logger) *Enforcer {
	return &Enforcer{now: now, log: log, failures: rate.Sometimes{Interval: time.Minute}}
}

// Round applies the limits of the topics. A failure in one partition is logged, and
// the next round tries again.
func (e *Enforcer) Round(ctx context.Context, topics []Topic) {
	var (
		group  errgroup.Group
		budget scanBudget
	)
	group.SetLimit(workers)
	known := e.topics
	e.topics = make(map[uuid.UUID]*topic, len(topics))
	for _, t := range topics {
		// Skip a topic without limits, and an empty one.
		if t.Limits.Ms < 0 && t.Limits.Bytes < 0 || t.Messages == 0 {
			continue
		}
		state := known[t.ID]
		if state == nil || state.limits != t.Limits {
			state = &topic{limits: t.Limits}
		}
		e.topics[t.ID] = state
		e.report(ctx, t, state.refresh(ctx, t))
		now := e.now().UnixMilli()
		for i, p := range state.partitions[:min(len(state.partitions), len(t.Partitions))] {
			if t.Partitions[i] != nil && p.due(t.Partitions[i], t.Limits, now) {
				group.Go(func() error {
					e.report(ctx, t, p.enforce(ctx, t.Partitions[i], t.Limits, now, &budget))
					return nil
				})
			}
		}
	}
	_ = group.Wait() // the workers return no errors
}

// refresh updates the usage of the partitions if the topic's totals have changed.
func (s *topic) refresh(ctx context.Context, t Topic) error {
	for len(s.partitions) < len(t.Partitions) {
		s.partitions = append(s.partitions, &partition{})
	}
	if s.messages == t.Messages && s.bytes == t.Bytes {
		return nil
	}
	usage, err := t.Usage(ctx)
	if err != nil {
		return err
	}
	// Remember the sums of the partitions, and not the topic's totals. A partition that the server is still
	// loading reports zeros, so the two then differ, and the next round asks again.
	s.messages, s.bytes = 0, 0
	for i, u := range usage[:min(len(usage), len(s.partitions))] {
		s.messages, s.bytes = s.messages+u.Messages, s.bytes+u.Bytes
		s.partitions[i].observe(u, t.Limits)
	}
	return nil
}

// report logs a failure, except for those that are expected during a shutdown, an outage, or a change of the
// log or its topic.
func (e *Enforcer) report(ctx context.Context, t Topic, err error) {
	if err == nil || ctx.Err() != nil || errors.Is(err, backend.ErrUnknownTopic) || errors.Is(err, backend.ErrUnavailable) ||
		errors.Is(err, backend.ErrOffsetOutOfRange) {
		return
	}
	e.failures.Do(func() { e.log.Warn("retention failed; will retry", zap.String("topic", t.Name), zap.Error(err)) })
}

// scanBudget shares roundScanBytes among the partitions of a round.
type scanBudget struct{ spent atomic.Int64 }

// allows reports whether a partition that has read so many bytes may read more.
func (b *scanBudget) allows(read int64) bool {
	return read < minScanBytes || b.spent.Load() < roundScanBytes
}
