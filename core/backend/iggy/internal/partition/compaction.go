package partition

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// Hidden returns the number of offsets that Iggy stores and Kafka clients do not see. It
// sends no request, and returns 0 while the log's start is unknown.
func (p *Partition) Hidden() int64 {
	s := p.bounds.snapshot()
	if s.startAt.IsZero() {
		return 0
	}
	return p.hidden.compacted.Load().Hidden(p.hidden.trimmed.Load(), s.start)
}

// ForCleaner returns the partition as the cleaner uses it.
func (p *Partition) ForCleaner() cleaner.Log { return cleanerLog{appendTimes{p}} }

type cleanerLog struct{ appendTimes }

func (l cleanerLog) Extent(ctx context.Context) (cleaner.Extent, error) {
	p := l.p
	if s := p.bounds.snapshot(); s.startAt.IsZero() || s.loss != nil { // only a poll shows that the records are back
		if _, err := p.Bounds(ctx); err != nil && s.loss == nil {
			return cleaner.Extent{}, err
		}
	}
	// The end may lack the latest messages of native clients. They have no keys.
	b, s := p.txns.stableAt()
	if s.loss != nil || s.frozen {
		return cleaner.Extent{}, fmt.Errorf("%w: the partition is not served", backend.ErrUnavailable)
	}
	return cleaner.Extent{Start: b.Start, End: b.LastStable, Stored: s.start, MeanSize: p.sizes.meanSize()}, nil
}

func (l cleanerLog) Scan(ctx context.Context, from, to int64, visit func(cleaner.Record) bool) error {
	var decoded message.Record
	outcome := outcomes(l.p.txns.stable())
	return l.p.scanner.Scan(ctx, max(from, l.p.bounds.stored().Start), to, func(m *message.Message) bool {
		r := cleaner.Record{
			Record:   compaction.Record{Offset: offsetOf(m), Outcome: outcome(m)},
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

func (l cleanerLog) State() *cleaner.State { return l.p.hidden.compacted.Load() }

// SaveState relies on the journal's order. A truncation replaces the state before it
// commits, so this change is either not made or deleted by the truncation's commit.
func (l cleanerLog) SaveState(ctx context.Context, old, next *cleaner.State) error {
	p := l.p
	err := p.env.Meta.Amend(ctx, func() []journal.Change {
		if p.deleted() || p.hidden.compacted.Load() != old {
			return nil
		}
		return []journal.Change{{Key: p.key(metastore.KeyCompacted), Value: next.Bytes()}}
	})
	if err != nil {
		return err
	}
	if p.deleted() || !p.hidden.compacted.CompareAndSwap(old, next) {
		return cleaner.ErrStale
	}
	p.watchers.Wake() // the log start offset may have moved
	return nil
}

func (l cleanerLog) StoredStart(ctx context.Context) (int64, error) {
	b, err := l.p.log.probe(ctx)
	return b.Start, err
}

func (l cleanerLog) DeleteSegment(ctx context.Context) error {
	p := l.p
	if err := p.env.Meta.Current(ctx); err != nil {
		return err
	}
	// The request names the topic, which must not be recreated meanwhile.
	if err := p.writer.gate.attempt.lock(ctx); err != nil {
		return err
	}
	defer p.writer.gate.attempt.unlock()
	if err := p.notServed(); err != nil {
		return err
	}
	return p.env.caps.Segments.DeleteSegments(ctx, p.at, p.index, 1)
}
