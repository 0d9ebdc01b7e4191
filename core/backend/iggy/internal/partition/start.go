package partition

import (
	"context"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// A log start offset is trusted for startTTL, plus a second for each startRate bytes of the
// first message. The response that shows the start contains that whole message. After
// that, it is trusted while the server's statistics confirm it.
const (
	startTTL  = time.Second
	startRate = 8 << 20
)

// probe asks the server for both bounds of the log in Iggy, including records that
// DeleteRecords hides. For a log that has lost records it returns backend.ErrStorage.
func (p *Partition) probe(ctx context.Context) (backend.Bounds, error) {
	floor, began := p.minEnd(), time.Now()
	polled, err := p.poll(ctx, iggcon.FirstPollingStrategy(), 1)
	if driver.Unreadable(err) {
		start, err := p.findUnreadableStart(ctx)
		if err != nil {
			return backend.Bounds{}, err
		}
		return p.observeStart(start, 0, began), nil
	}
	if err != nil {
		return backend.Bounds{}, err
	}
	if len(polled.Messages) == 0 {
		// It starts where it ended then. By now it may be longer.
		end, _ := endOf(polled, floor)
		return p.observeStart(end, 0, began), nil
	}
	first := &polled.Messages[0]
	p.sizes.sampleFirst(first)
	return p.observeStart(offsetOf(first), message.Size(first), began), nil
}

// observeStart records the start that a poll has shown. It is limited to the end, in case
// the log was truncated meanwhile.
func (p *Partition) observeStart(start, firstSize int64, polledAt time.Time) backend.Bounds {
	p.mu.Lock()
	b := backend.Bounds{Start: min(start, p.end), End: p.end}
	moved := b.Start != p.start
	p.start, p.startAt = b.Start, polledAt
	p.startTTL = startTTL + time.Duration(firstSize)*time.Second/startRate
	p.mu.Unlock()
	if moved {
		p.watchers.Wake()
	}
	return b
}

// storedStart returns the last known start of the log in Iggy, and asks the server only if
// there is none. It returns -1, which Kafka reads as unknown, if that fails.
func (p *Partition) storedStart(ctx context.Context) int64 {
	p.mu.Lock()
	start, known := p.start, !p.startAt.IsZero()
	p.mu.Unlock()
	if known {
		return start
	}
	bounds, err := p.probe(ctx)
	if err != nil {
		return -1
	}
	return bounds.Start
}

// visibleStart is storedStart for the start that Kafka clients see.
func (p *Partition) visibleStart(ctx context.Context) int64 {
	if p.storedStart(ctx) < 0 {
		return -1
	}
	return p.CachedBounds().Start
}

// findUnreadableStart finds the start of a log whose first message the server cannot read.
// A poll below the start means the first message, so it fails too. So does a poll of any
// other unreadable message, but not of its neighbours.
func (p *Partition) findUnreadableStart(ctx context.Context) (int64, error) {
	// An error does not say where the log ends.
	if err := p.pollEnd(ctx); err != nil {
		return 0, err
	}
	if p.minEnd() == 0 {
		p.confirmEnd(1)
	}
	p.mu.Lock()
	low, high, known := p.start, p.end, !p.startAt.IsZero() // high is not known to fail
	p.mu.Unlock()
	if !known {
		low = 0
	} else if next, _ := p.gaps.After(low); next < high {
		// The start has usually not moved.
		if ok, err := p.readable(ctx, next); err != nil || ok {
			return low, err
		}
	}
	for low+1 < high {
		middle := low + (high-low)/2
		found, err := p.sampleReadable(ctx, low, middle)
		if err != nil {
			return 0, err
		}
		if found >= 0 {
			high = found
		} else {
			low = middle
		}
	}
	return low, nil
}

// readable reports whether the server has a message at the offset and can read it.
func (p *Partition) readable(ctx context.Context, offset int64) (bool, error) {
	polled, err := p.pollAt(ctx, offset, 1)
	if driver.Unreadable(err) {
		return false, nil
	}
	return err == nil && len(polled.Messages) > 0 && offsetOf(&polled.Messages[0]) == offset, err
}

// sampleReadable tries high and then ever more distant offsets above low. It returns the
// first that is readable, or -1.
func (p *Partition) sampleReadable(ctx context.Context, low, high int64) (int64, error) {
	for at, step := high, int64(1); at > low; at, step = high-step, 2*step {
		if ok, err := p.readable(ctx, at); err != nil || ok {
			return at, err
		}
	}
	return -1, nil
}
