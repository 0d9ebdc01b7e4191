package partition

import (
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/iggykafka/gateway/core/backend"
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
		response, next, err := p.fetch(ctx, from, to, int(p.chunkSize()))
		switch {
		case errors.Is(err, backend.ErrOffsetOutOfRange):
			next = max(p.storedStart(ctx), from+1)
		case err != nil:
			return err
		case next == from:
			return fmt.Errorf("%w: offset %d of partition %d of %s cannot be read yet", backend.ErrUnavailable, from, p.index, p.at.Name)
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
