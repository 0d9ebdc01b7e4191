package partition

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// scanBytes is about the size of one response during a scan, and scanMessages limits its count.
const (
	scanBytes    = 1 << 20
	scanMessages = 5_000
)

// chunkSize returns the number of messages for one response during a scan.
func (p *Partition) chunkSize() int64 {
	return int64(min(max(scanBytes/p.sizes.mean(), 1), scanMessages))
}

// Scan visits the messages from one offset up to, but excluding, another, until visit
// returns false. It reads from Iggy, so it includes what DeleteRecords or compaction hides. It
// passes over gaps, and over what retention deletes meanwhile. visit may keep the messages.
func (p *Partition) Scan(ctx context.Context, from, to int64, visit func(*message.Message) (more bool)) error {
	for from < to {
		err := p.scanToTornTail(ctx, from, to, visit)
		tail, torn := errors.AsType[tornTail](err)
		if !torn {
			return err
		}
		from = tail.offsets.Next
	}
	return nil
}

// scanToTornTail is Scan, but returns a tornTail instead of passing over it.
func (p *Partition) scanToTornTail(ctx context.Context, from, to int64, visit func(*message.Message) (more bool)) error {
	for from < to {
		response, next, err := p.fetchSome(ctx, from, to, int(p.chunkSize()))
		switch {
		case errors.Is(err, backend.ErrOffsetOutOfRange):
			next = max(p.storedStart(ctx), from+1)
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
func (p *Partition) fetchOrFail(ctx context.Context, at, until int64, count int) (response driver.Polled, next int64, err error) {
	response, next, err = p.fetchSome(ctx, at, until, count)
	if tail, torn := errors.AsType[tornTail](err); torn {
		return driver.Polled{}, tail.offsets.Next, nil
	}
	return response, next, err
}

// fetchSome is fetch, but returns an error if it makes no progress.
func (p *Partition) fetchSome(ctx context.Context, at, until int64, count int) (response driver.Polled, next int64, err error) {
	if response, next, err = p.fetch(ctx, at, until, count); err == nil && next == at {
		err = fmt.Errorf("%w: offset %d of partition %d of %s cannot be read yet", backend.ErrUnavailable, at, p.index, p.at.Name)
	}
	return response, next, err
}

// chunksBackward splits a range into chunks for Scan, and yields the last one first. It
// leaves out the gaps that scans find on the way.
func (p *Partition) chunksBackward(from, to int64) iter.Seq2[int64, int64] {
	return func(yield func(first, next int64) bool) {
		for to = p.gaps.Before(to); from < to; to = p.gaps.Before(to) {
			first := max(from, to-p.chunkSize())
			if !yield(first, to) {
				return
			}
			to = first
		}
	}
}

// scanBackward is Scan from the last chunk to the first. Offsets ascend within a chunk.
func (p *Partition) scanBackward(ctx context.Context, from, to int64, visit func(*message.Message) (more bool)) error {
	more := true
	for first, next := range p.chunksBackward(from, to) {
		err := p.Scan(ctx, first, next, func(m *message.Message) bool {
			more = visit(m)
			return more
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}
