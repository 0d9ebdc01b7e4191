package partition

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
)

// loadCompacted reads the offsets that compaction hides. If they are corrupt, nothing is
// hidden, and the cleaner starts over.
func (p *Partition) loadCompacted() {
	b, ok := p.env.Meta.Get(p.key(metastore.KeyCompacted))
	if !ok {
		return
	}
	state, err := cleaner.Decode(b)
	if err != nil {
		p.env.Log.Error("ignoring the stored compaction state of a partition", p.fields(zap.Error(err))...)
	}
	p.compacted.Store(state)
}

// truncateCompacted forgets what compaction hides, and returns the change for the journal.
// Offsets below the new end are shown again too: the records that superseded them may be lost.
func (p *Partition) truncateCompacted() []journal.Change {
	p.compacted.Store(new(cleaner.State))
	return []journal.Change{{Key: p.key(metastore.KeyCompacted)}}
}

// Hidden returns the number of offsets that Iggy stores and Kafka clients do not see. It
// sends no request, and returns 0 while the log's start is unknown.
func (p *Partition) Hidden() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.startAt.IsZero() {
		return 0
	}
	return p.compacted.Load().Hidden(p.trimmed.Load(), p.start)
}

// ForCleaner returns the partition as the cleaner uses it.
func (p *Partition) ForCleaner() cleaner.Log { return cleanerLog{appendTimes{p}} }

type cleanerLog struct{ appendTimes }

func (l cleanerLog) Extent(ctx context.Context) (cleaner.Extent, error) {
	p := l.p
	p.mu.Lock()
	known, lost := !p.startAt.IsZero(), p.loss != nil
	p.mu.Unlock()
	if !known || lost { // only a poll shows that the records are back
		if _, err := p.Bounds(ctx); err != nil && !lost {
			return cleaner.Extent{}, err
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.loss != nil || p.frozen {
		return cleaner.Extent{}, fmt.Errorf("%w: the partition is not served", backend.ErrUnavailable)
	}
	// The end may lack the latest messages of native clients. They have no keys.
	b := p.txns.stable(p.visible())
	return cleaner.Extent{Start: b.Start, End: b.LastStable, Stored: p.start, MeanSize: p.meanSize()}, nil
}

func (p *Partition) meanSize() int64 { return max(int64(p.sizes.mean()), 1) }

func (l cleanerLog) Scan(ctx context.Context, from, to int64, visit func(cleaner.Record) bool) error {
	var decoded message.Record
	outcome := l.p.outcomes()
	return l.p.Scan(ctx, max(from, l.p.stored().Start), to, func(m *message.Message) bool {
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

func (l cleanerLog) State() *cleaner.State { return l.p.compacted.Load() }

// SaveState relies on the journal's order. A truncation replaces the state before it
// commits, so this change is either not made or deleted by the truncation's commit.
func (l cleanerLog) SaveState(ctx context.Context, old, next *cleaner.State) error {
	p := l.p
	err := p.env.Meta.Amend(ctx, func() []journal.Change {
		if p.deleted() || p.compacted.Load() != old {
			return nil
		}
		return []journal.Change{{Key: p.key(metastore.KeyCompacted), Value: next.Bytes()}}
	})
	if err != nil {
		return err
	}
	if p.deleted() || !p.compacted.CompareAndSwap(old, next) {
		return cleaner.ErrStale
	}
	p.watchers.Wake() // the log start offset may have moved
	return nil
}

func (l cleanerLog) StoredStart(ctx context.Context) (int64, error) {
	b, err := l.p.probe(ctx)
	return b.Start, err
}

func (l cleanerLog) DeleteSegment(ctx context.Context) error {
	p := l.p
	if err := p.env.Meta.Current(ctx); err != nil {
		return err
	}
	if !p.writer.gate.lock(ctx) { // the request names the topic, which must not be recreated meanwhile
		return ctx.Err()
	}
	defer p.writer.gate.unlock()
	if p.deleted() {
		return backend.ErrUnknownTopic
	}
	return p.env.caps.Segments.DeleteSegments(ctx, p.at, p.index, 1)
}
