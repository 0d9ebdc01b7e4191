package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

const (
	// endTTL is how long a log end offset is trusted if native clients may write. Readers at
	// the end rely on the poller instead, while it follows the topic.
	endTTL = 10 * time.Millisecond
	// lossTTL is how long a log that has lost records is not checked again.
	lossTTL = time.Second
	// pastEnd is an offset past the end of every log.
	pastEnd = math.MaxInt64
)

// errTruncatedMeanwhile means that a truncation was accepted while a poll was in flight.
// The response may describe the log before that, or before what has been appended since.
var errTruncatedMeanwhile = errors.New("the log was truncated during the request")

// errBehind means that a server with stale reads shows less of a log than is known to exist.
var errBehind = fmt.Errorf("%w: the Iggy server has not caught up", backend.ErrUnavailable)

// pollStart is what was known about the log when a request began.
type pollStart struct {
	floor       int64
	truncations int
	began       time.Time
	// synced is true if a barrier has ruled out a stale response.
	synced bool
}

func (p *Partition) beginPoll() pollStart {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.floorLoaded {
		p.floorLoaded, p.floor = true, max(p.end, p.knownEnd())
	}
	return pollStart{floor: p.floor, truncations: p.truncations, began: time.Now()}
}

// minEnd returns the offset below which the log cannot end.
func (p *Partition) minEnd() int64 { return p.beginPoll().floor }

// pollAt is poll by offset.
func (p *Partition) pollAt(ctx context.Context, offset, count int64) (driver.Polled, error) {
	return p.poll(ctx, iggcon.OffsetPollingStrategy(uint64(offset)), uint32(count))
}

// poll reads messages, and records the log end offset that the response shows.
func (p *Partition) poll(ctx context.Context, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	before := p.beginPoll()
	polled, err := p.pollSince(ctx, before, from, count)
	if barrier := p.env.caps.Barrier; barrier != nil && errors.Is(err, errBehind) {
		// Either the node lags or the log has shrunk. After a barrier, only the latter is possible.
		if err := barrier.Sync(ctx, p.at, p.index); err != nil {
			return driver.Polled{}, p.pollError(err)
		}
		before.synced = true
		return p.pollSince(ctx, before, from, count)
	}
	return polled, err
}

func (p *Partition) pollSince(ctx context.Context, before pollStart, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	polled, err := driver.Decoded(p.env.Server.Poll(ctx, p.at, p.index, from, count))
	if recreated, ok := errors.AsType[*driver.Recreated](err); ok {
		if err := p.handleRecreation(ctx, before, recreated); err != nil {
			return polled, err
		}
		return p.poll(ctx, from, count)
	}
	if err != nil {
		return polled, p.pollError(err)
	}
	fromStart := count > 0 && (from.Kind == iggcon.POLLING_FIRST || from.Kind == iggcon.POLLING_OFFSET && from.Value == 0)
	if err = p.observe(ctx, polled, before, fromStart); errors.Is(err, errTruncatedMeanwhile) {
		return p.poll(ctx, from, count)
	}
	return polled, err
}

// pollEnd asks only for the log end offset.
func (p *Partition) pollEnd(ctx context.Context) error {
	_, err := p.poll(ctx, iggcon.OffsetPollingStrategy(math.MaxUint64), 1)
	return err
}

// pollError translates the server's errors to a backend's, except for unreadable messages.
func (p *Partition) pollError(err error) error {
	if gone := goneError(err); gone != nil {
		p.invalidate()
		return fmt.Errorf("%w: %w", gone, err)
	}
	if driver.Code(err) == 0 || driver.Unreadable(err) {
		return err
	}
	p.mu.Lock()
	logged := p.pollDenied
	p.pollDenied = true
	p.mu.Unlock()
	if !logged {
		p.env.Log.Error("Iggy rejects polls of a partition; give the gateway's user the permission to poll messages there, or see the Iggy server's log",
			p.fields(zap.Error(err))...)
	}
	return fmt.Errorf("%w: poll partition %d of %s: %w", backend.ErrStorage, p.index, p.at.Name, err)
}

// observe records the log end offset that a response shows. fromStart is true if the
// response would contain the message at offset 0. Only such a response tells an empty log
// from a log with one message.
func (p *Partition) observe(ctx context.Context, polled driver.Polled, before pollStart, fromStart bool) error {
	end, certain := endOf(polled, before.floor)
	if end >= before.floor {
		if !p.observeEnd(before, end, certain || fromStart) {
			return errTruncatedMeanwhile
		}
		return nil
	}
	if p.env.caps.StaleReads && !before.synced {
		return fmt.Errorf("%w with partition %d of %s", errBehind, p.index, p.at.Name)
	}
	if empty := polled.Current == 0 && len(polled.Messages) == 0; empty && fromStart {
		end = 0
	} else if empty {
		// The log has lost all messages, or all but one. This poll tells which.
		if _, err := p.pollAt(ctx, 0, 1); !driver.Unreadable(err) {
			return err
		}
	}
	return p.handleTruncation(ctx, before, end)
}

// endOf returns the log end offset in the response to a poll that began at the given floor,
// and whether it is certain.
func endOf(polled driver.Polled, floor int64) (end int64, certain bool) {
	if polled.Current == 0 && len(polled.Messages) == 0 {
		// The log has had no message, or one. A floor above 0 settles that.
		return min(floor, 1), floor > 0
	}
	return int64(polled.Current) + 1, true
}

// observeEnd records a log end offset that the server has shown. It returns false instead
// if a truncation was accepted since the request began.
func (p *Partition) observeEnd(before pollStart, end int64, certain bool) bool {
	p.mu.Lock()
	if p.truncations != before.truncations {
		p.mu.Unlock()
		return false
	}
	p.loss, p.pollDenied = nil, false
	grew := p.advance(end)
	if certain {
		p.enterEpoch()
	}
	if certain && (end == p.end || p.frozen) && before.began.After(p.endAt) {
		p.endAt = before.began
	}
	if grew {
		p.checkpoint.observe(end)
	}
	p.mu.Unlock()
	if grew {
		p.watchers.Wake()
	}
	return true
}

// advance moves the end forward.
func (s *position) advance(end int64) (grew bool) {
	if s.frozen || s.fencing {
		return false
	}
	grew = end > s.end
	s.end = max(s.end, end)
	s.floor = max(s.floor, s.end)
	return grew
}

// confirmEnd records a log end offset that is certain at this moment.
func (p *Partition) confirmEnd(end int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advance(end)
	if end == p.end {
		p.endAt = time.Now()
	}
}

// refreshEnd asks the server where the log ends, and returns that offset.
func (p *Partition) refreshEnd(ctx context.Context) (int64, error) {
	if p.minEnd() == 0 {
		// A current offset of 0 means no message or one. This response tells which.
		if _, err := p.pollAt(ctx, 0, 1); !driver.Unreadable(err) {
			return p.stored().End, err
		}
		p.confirmEnd(1) // at least: an error does not say more
	}
	err := p.pollEnd(ctx)
	return p.stored().End, err
}

// stored returns the last known bounds of the log in Iggy.
func (p *Partition) stored() backend.Bounds {
	p.mu.Lock()
	defer p.mu.Unlock()
	return backend.Bounds{Start: p.start, End: p.end}
}

// visible returns the bounds that Kafka clients see; mu is held.
func (p *Partition) visible() backend.Bounds {
	end := p.end
	if p.held {
		end = min(end, p.heldEnd)
	}
	return backend.Bounds{Start: min(p.compacted.Load().LogStart(p.trimmed.Load(), p.start), end), End: end}
}

// CachedBounds returns the last known bounds that Kafka clients see, without a request.
func (p *Partition) CachedBounds() backend.Bounds {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.visible()
}

// hold hides from readers what is appended from now on, because it may still be discarded.
func (p *Partition) hold() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heldEnd, p.held = p.end, true
}

// unhold ends hold.
func (p *Partition) unhold() {
	p.mu.Lock()
	p.held = false
	p.mu.Unlock()
	p.watchers.Wake()
}

// freshness returns the visible bounds, and which of them are recent enough for a reader
// at the offset. The end matters only to a reader that has reached it.
func (p *Partition) freshness(offset int64) (b backend.Bounds, startOK, endOK bool, loss error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b = p.visible()
	now := time.Now()
	if p.loss != nil && now.Sub(p.lossAt) < lossTTL {
		return b, false, false, p.loss
	}
	current := p.stats.current.Load()
	startAt, unmarked := p.stats.confirmedAt(p.startAt, p.startMarkedAt)
	startOK = p.loss == nil && !startAt.IsZero() && (unmarked && current || now.Sub(startAt) < p.startTTL)
	endAt, unmarked := p.stats.confirmedAt(p.endAt, p.endMarkedAt)
	if p.env.caps.StaleReads {
		endAt = p.endAt // the statistics may be from a node that lags behind
	}
	endOK = unmarked && (offset < b.End || offset == b.End && current || p.env.cfg.SoleWriter || now.Sub(endAt) < endTTL)
	return b, startOK, endOK, nil
}

// Bounds returns the current bounds that Kafka clients see.
func (p *Partition) Bounds(ctx context.Context) (backend.Bounds, error) {
	return p.boundsFor(ctx, pastEnd)
}

// boundsFor returns bounds that are recent enough for a reader at the offset.
func (p *Partition) boundsFor(ctx context.Context, offset int64) (backend.Bounds, error) {
	b, startOK, endOK, err := p.freshness(offset)
	if offset == b.End {
		p.env.poller.follow(p.stats)
	}
	if err != nil || startOK && endOK {
		return b, err
	}
	if offset == pastEnd {
		p.stats.noteMiss(ctx)
	}
	select {
	case p.probing <- struct{}{}:
		defer func() { <-p.probing }()
	case <-ctx.Done():
		return backend.Bounds{}, ctx.Err()
	}
	// A description or another caller may have refreshed them meanwhile.
	b, startOK, endOK, err = p.freshness(offset)
	switch {
	case err != nil || startOK && endOK:
		return b, err
	case !startOK:
		_, err = p.probe(ctx)
	default:
		_, err = p.refreshEnd(ctx)
	}
	if err != nil {
		return backend.Bounds{}, err
	}
	b, _, _, err = p.freshness(offset)
	return b, err
}

// boundsAround is boundsFor, and checks that the offset is in range. While Iggy is
// unreachable it returns the last known bounds if the offset is cached, because a cached
// batch has been stored.
func (p *Partition) boundsAround(ctx context.Context, offset int64) (backend.Bounds, error) {
	b, err := p.boundsFor(ctx, offset)
	if errors.Is(err, backend.ErrUnavailable) {
		if cached, _ := p.cache.Find(offset); cached {
			p.mu.Lock()
			b, err = p.visible(), p.loss
			p.mu.Unlock()
		}
	}
	if err == nil && (offset < b.Start || offset > b.End) {
		return b, outOfRange(offset, b)
	}
	return b, err
}

func outOfRange(offset int64, b backend.Bounds) error {
	return fmt.Errorf("%w: %d of %d to %d", backend.ErrOffsetOutOfRange, offset, b.Start, b.End)
}
