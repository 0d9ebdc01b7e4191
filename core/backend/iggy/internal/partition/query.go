package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
)

// Available implements backend.Logs.
func (p *Partition) Available(ctx context.Context, offset, limit int64) (int64, backend.Bounds, error) {
	b, err := p.boundsAround(ctx, offset)
	if err != nil || offset == b.End || limit <= 0 {
		return 0, b, err
	}
	readable, _ := p.hidden.gaps.After(p.hidden.compacted.Load().NextVisible(offset))
	n := p.cache.EstimateBytes(readable, b.End, p.sizes.mean(), limit)
	if readable > offset {
		n += gapBatchBytes
	}
	return min(max(n, 1), limit), b, nil
}

// CachedBounds returns the last known bounds that Kafka clients see, without a request.
func (p *Partition) CachedBounds() backend.Bounds { return p.bounds.visible() }

// Bounds returns the current bounds that Kafka clients see.
func (p *Partition) Bounds(ctx context.Context) (backend.Bounds, error) {
	return p.boundsFor(ctx, pastEnd)
}

// boundsFor returns bounds that are recent enough for a reader at the offset.
func (p *Partition) boundsFor(ctx context.Context, offset int64) (backend.Bounds, error) {
	b, startOK, endOK, err := p.bounds.freshness(offset)
	if offset == b.End {
		p.env.poller.follow(p.stats)
	}
	if err != nil || startOK && endOK {
		return b, err
	}
	if offset == pastEnd {
		p.stats.noteMiss(ctx)
	}
	if err := p.probing.lock(ctx); err != nil {
		return backend.Bounds{}, err
	}
	defer p.probing.unlock()
	// A description or another caller may have refreshed them meanwhile.
	b, startOK, endOK, err = p.bounds.freshness(offset)
	switch {
	case err != nil || startOK && endOK:
		return b, err
	case !startOK:
		_, err = p.log.probe(ctx)
	default:
		_, err = p.log.refreshEnd(ctx)
	}
	if err != nil {
		return backend.Bounds{}, cmp.Or(p.env.tenure.refused(), err)
	}
	b, _, _, err = p.bounds.freshness(offset)
	return b, err
}

// boundsAround is boundsFor, and checks that the offset is in range. While Iggy is
// unreachable it returns the last known bounds if the offset is cached, because a cached
// batch has been stored.
func (p *Partition) boundsAround(ctx context.Context, offset int64) (backend.Bounds, error) {
	b, err := p.boundsFor(ctx, offset)
	if errors.Is(err, backend.ErrUnavailable) {
		if cached, _ := p.cache.Find(offset); cached {
			s := p.bounds.snapshot()
			b, err = p.bounds.visibleAt(s), s.loss
		}
	}
	if err == nil && (offset < b.Start || offset > b.End) {
		return b, outOfRange(offset, b)
	}
	if err == nil && offset == b.End {
		p.tailed.CompareAndSwap(0, offset+1)
	}
	return b, err
}

func outOfRange(offset int64, b backend.Bounds) error {
	return fmt.Errorf("%w: %d of %d to %d", backend.ErrOffsetOutOfRange, offset, b.Start, b.End)
}
