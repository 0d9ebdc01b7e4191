package partition

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// Hidden returns the number of offsets that Iggy stores and Kafka clients do not see. It
// sends no request, and returns 0 while the log's start is unknown.
func (p *Partition) Hidden() int64 {
	s := p.bounds.Snapshot()
	if s.StartAt.IsZero() {
		return 0
	}
	return p.hidden.Compacted.Load().Hidden(p.hidden.Trimmed.Load(), s.Start)
}

// ForCleaner returns the partition as the cleaner uses it.
func (p *Partition) ForCleaner() cleaner.Log { return cleanerLog{appendTimes{p}} }

type cleanerLog struct{ appendTimes }

func (l cleanerLog) Extent(ctx context.Context) (cleaner.Extent, error) {
	p := l.p
	if s := p.bounds.Snapshot(); s.StartAt.IsZero() || s.Loss != nil { // only a poll shows that the records are back
		if _, err := p.Bounds(ctx); err != nil && s.Loss == nil {
			return cleaner.Extent{}, err
		}
	}
	// The end may lack the latest messages of native clients. They have no keys.
	b, s := p.txns.StableAt()
	if s.Loss != nil || s.Frozen {
		return cleaner.Extent{}, fmt.Errorf("%w: the partition is not served", backend.ErrUnavailable)
	}
	return cleaner.Extent{Start: b.Start, End: b.LastStable, Stored: s.Start, MeanSize: p.bounds.Sizes.MeanSize()}, nil
}

func (l cleanerLog) Scan(ctx context.Context, from, to int64, visit func(cleaner.Record) bool) error {
	var decoded message.Record
	outcome := outcomes(l.p.txns.Stable())
	return l.p.scanner.Scan(ctx, max(from, l.p.bounds.Stored().Start), to, func(m *message.Message) bool {
		r := cleaner.Record{
			Record:   compaction.Record{Offset: stored.Offset(m), Outcome: outcome(m)},
			Appended: int64(m.Header.Timestamp), Size: int64(len(m.Payload) + len(m.UserHeaders) + minMessageHeader),
		}
		// A message in an unknown layout counts as having no key, so it is never hidden.
		if message.Decode(m, &decoded) == nil {
			r.Key, r.Tombstone = decoded.Key, decoded.Value == nil
		}
		return visit(r)
	})
}

// minMessageHeader is the size of a message's header in the most compact segment format,
// that of Iggy 0.9.
const minMessageHeader = 48

func (l cleanerLog) State() *cleaner.State { return l.p.hidden.Compacted.Load() }

// SaveState relies on the journal's order. A truncation replaces the state before it
// commits, so this change is either not made or deleted by the truncation's commit.
func (l cleanerLog) SaveState(ctx context.Context, old, next *cleaner.State) error {
	p := l.p
	err := p.Meta.Amend(ctx, func() []journal.Change {
		if p.Deleted() || p.hidden.Compacted.Load() != old {
			return nil
		}
		return []journal.Change{{Key: p.Key(metastore.KeyCompacted), Value: next.Bytes()}}
	})
	if err != nil {
		return err
	}
	if p.Deleted() || !p.hidden.Compacted.CompareAndSwap(old, next) {
		return cleaner.ErrStale
	}
	p.bounds.Watchers.Wake() // the log start offset may have moved
	return nil
}

func (l cleanerLog) StoredStart(ctx context.Context) (int64, error) {
	b, err := l.p.log.Probe(ctx)
	return b.Start, err
}

func (l cleanerLog) DeleteSegment(ctx context.Context) error {
	p := l.p
	if err := p.Meta.Current(ctx); err != nil {
		return err
	}
	// The request names the topic, which must not be recreated meanwhile.
	if err := p.gate.Attempt.Lock(ctx); err != nil {
		return err
	}
	defer p.gate.Attempt.Unlock()
	if err := p.NotServed(); err != nil {
		return err
	}
	return p.env.caps.Segments.DeleteSegments(ctx, p.At, p.Index, 1)
}

// outcomes returns a function that tells compaction how the transactions of messages ended.
// The offsets of successive calls must ascend.
//
// A marker is removed like an aborted record. Consumers need it only to stop skipping its
// aborted records, and those are hidden in the same step.
func outcomes(stable backend.Stable) func(*message.Message) compaction.Outcome {
	find := stable.AbortFinder()
	return func(m *message.Message) compaction.Outcome {
		b, ok := message.Transactional(m)
		if !ok {
			return compaction.Committed
		}
		if b.BaseOffset >= stable.LastStable {
			return compaction.Undecided
		}
		if _, aborted := find(b.ProducerID, b.BaseOffset); aborted || b.Control() {
			return compaction.Aborted
		}
		return compaction.Committed
	}
}

// ForRetention returns the partition as one round of retention uses it.
func (p *Partition) ForRetention() retention.Log { return &retentionLog{appendTimes: appendTimes{p}} }

type retentionLog struct {
	appendTimes
	truncations int // when Bounds was called
}

func (l *retentionLog) Bounds(ctx context.Context) (backend.Bounds, error) {
	l.truncations = l.p.bounds.TruncationCount()
	return l.p.Bounds(ctx)
}

func (l *retentionLog) Scan(ctx context.Context, from, to int64, visit func(retention.Message) bool) error {
	return l.p.scanner.Scan(ctx, max(from, l.p.bounds.Stored().Start), to, func(m *message.Message) bool {
		return visit(retention.Message{Offset: stored.Offset(m), Size: int64(len(m.Payload) + len(m.UserHeaders) + minMessageHeader)})
	})
}

func (l *retentionLog) DeleteBefore(ctx context.Context, offset int64) error {
	if l.p.bounds.TruncationCount() != l.truncations {
		return stored.ErrTruncatedMeanwhile
	}
	_, err := l.p.DeleteRecords(ctx, offset)
	return err
}

// appendTimes looks up when the server stored messages, in ms since the epoch by the gateway's clock.
type appendTimes struct{ p *Partition }

func (a appendTimes) FirstAppended(ctx context.Context, from, to int64) (ms int64, found bool, err error) {
	m, err := a.p.scanner.FirstMessage(ctx, max(from, a.p.bounds.Stored().Start), to)
	if m == nil {
		return 0, false, err
	}
	return a.p.env.cfg.Clock.LocalMs(m.Header.Timestamp), true, nil
}

func (a appendTimes) AppendedSince(ctx context.Context, ms int64) (int64, error) {
	b := a.p.CachedBounds()
	b.Start = min(max(b.Start, a.p.bounds.Stored().Start), b.End)
	b.End = max(b.Start, min(b.End, a.p.Appends.Since(ms)))
	return a.p.AppendedSince(ctx, b, ms+a.p.env.cfg.Clock.Skew().Milliseconds())
}
