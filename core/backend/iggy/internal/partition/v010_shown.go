package partition

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/retention"
)

// v010_returned.go hides a segment that the repair of Iggy 0.10.0 has linked back only if the audit knows of its
// deletion. Nobody may have polled the start in time, or the gateway may have died before its next checkpoint. Iggy does
// not show where its segments end, or that one is back. So two steps "secure" a start before a client gets it:
//
//   - After each new connection, because Iggy may have restarted, retention.ms is applied without waiting for its round.
//   - A start to which the cleaner of a single server has moved the log is stored in the journal.
//
// Neither hides a record that is within the topic's limits. Both can go with the script; see Apache's pull request 4988.

// securedAtOnce limits the concurrent polls of SecureStarts.
const securedAtOnce = 8

// shownStart records how far a partition's start has been secured.
type shownStart struct {
	busy       part.Mutex    // held while the start is secured
	connection atomic.Uint64 // the newest connection when retention.ms was last applied
	offset     atomic.Int64  // the log start offset that was last secured
	expiries   atomic.Int64  // how often securing has hidden records
}

// SegmentsReturn reports whether a restart of the server can bring deleted segments back.
func (l *Logs) SegmentsReturn() bool { return l.env.caps.SegmentsReturn }

// StartSecured reports whether a client may get the known start, and the records from there on. It sends no request.
func (p *Partition) StartSecured() bool {
	return p.shown.connection.Load() == p.env.LastConnection() && p.shown.offset.Load() == p.CachedBounds().Start
}

// Show calls read, and secures the start that it has found. If that hides records, Show calls read again. The read comes
// first, because it may be the request that reconnects.
func (p *Partition) Show(ctx context.Context, read func() error) error {
	expiries := p.shown.expiries.Load()
	err := read()
	if err != nil && !errors.Is(err, backend.ErrOffsetOutOfRange) {
		return err
	}
	if !p.StartSecured() {
		if err := p.secureStart(ctx); err != nil {
			return fmt.Errorf("%w: %w", backend.ErrUnavailable, err)
		}
	}
	if p.shown.expiries.Load() != expiries {
		return read()
	}
	return err
}

// secureStart fails only if ctx ends. Other errors must not keep the partition from being read, so it leaves those to
// the rounds of retention and of the audit, which report them and try again.
func (p *Partition) secureStart(ctx context.Context) error {
	if err := p.shown.busy.Lock(ctx); err != nil {
		return err
	}
	defer p.shown.busy.Unlock()
	connection := p.env.LastConnection()
	if p.shown.connection.Load() != connection && p.hideExpired(ctx) {
		p.shown.expiries.Add(1)
	}
	s := p.bounds.Snapshot()
	start := p.bounds.VisibleAt(s).Start
	if start != p.shown.offset.Load() && start > p.storedStart() && p.deletedByCleaner(ctx) {
		_ = p.keepStart(ctx, start, s.TruncationCount)
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	p.shown.connection.Store(connection)
	p.shown.offset.Store(start)
	return nil
}

// hideExpired applies retention.ms as a round would, and reports whether it has found expired records.
func (p *Partition) hideExpired(ctx context.Context) bool {
	t := p.Topic()
	if t == nil || t.Limits().Ms < 0 || p.Rewritten() || !p.env.cfg.Clock.Confirm(ctx) {
		return false
	}
	found, _ := retention.Expire(ctx, p.ForRetention(), p.env.Now().UnixMilli()-t.Limits().Ms)
	return found
}

// deletedByCleaner reports whether the topic's limits explain all that is missing before the known start. It is false on a
// cluster, where another node may have records whose loss has passed for retention.
func (p *Partition) deletedByCleaner(ctx context.Context) bool {
	if p.env.caps.StaleReads || p.Rewritten() || p.bounds.Audits.Get().Limits == (logstart.Limits{}) {
		return false
	}
	return p.auditor.check(ctx) == nil && p.auditor.settled() && !p.auditor.status().Missing.Any()
}

// SecureStarts polls and secures the starts of a topic whose limits have just been raised. Retention would not hide again
// what the former limits have deleted. After an error, the audit's poll for outdated limits takes its place.
func (l *Logs) SecureStarts(ctx context.Context, topic uuid.UUID) {
	t := (*l.topics.Load())[topic]
	if t == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, l.env.cfg.RequestTimeout)
	defer cancel()
	var group errgroup.Group
	group.SetLimit(securedAtOnce)
	for _, p := range t.Partitions {
		group.Go(func() error {
			if p.Maintainable() && p.loss.PollBounds(ctx) == nil {
				_ = p.secureStart(ctx)
			}
			return nil
		})
	}
	_ = group.Wait() // the workers return no errors
}
