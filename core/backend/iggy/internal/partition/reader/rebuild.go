package reader

import (
	"context"
	"math"
	"runtime"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/batchcache"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/gaps"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/common/fanout"
)

const (
	// A rebuilt batch has at most maxPieceBytes before compression, so that it suits other readers
	// with smaller limits. Below minPieceBytes, compression suffers.
	minPieceBytes = 16 << 10
	maxPieceBytes = 128 << 10
	// maxPieces limits a load that serves several reads.
	maxPieces = 256
	// recordFrame is about what a record takes in a batch beside its fields.
	recordFrame = 16
)

// pieceBytes returns the size of the batches for a reader that has room for the given bytes.
func pieceBytes(room int) int { return min(room, max(room/4, minPieceBytes), maxPieceBytes) }

// piece is consecutive messages of one leader epoch, which one goroutine turns into batches.
type piece struct {
	from     int64 // its first batch covers any gap from this offset on
	messages []message.Message
	size     int // of its batches before compression, estimated from above

	batches []batchcache.Batch
	done    message.Batched
}

// rebuild returns the batches of polled messages, for a reader at the offset from that has room
// for the given bytes. It releases the messages.
func (r *read) rebuild(ctx context.Context, response polled, from int64, room int) (batches []batchcache.Batch) {
	defer response.Release()
	pieces := r.divide(response.Messages, from, pieceBytes(room))
	fanout.Each(ctx, runtime.GOMAXPROCS(0), pieces, func(ctx context.Context, piece *piece) {
		if r.build(piece); len(piece.batches) > 0 && piece.batches[0].Codec() != record.None {
			backend.Waiting(ctx) // compression is slow enough for another goroutine to help
		}
	})
	var all message.Batched
	for _, piece := range pieces {
		batches = append(batches, piece.batches...)
		all.Records, all.Bytes = all.Records+piece.done.Records, all.Bytes+piece.done.Bytes
	}
	r.p.Sizes.SampleBatched(all)
	return batches
}

// divide removes the messages that compaction hides, and cuts the others into pieces.
func (r *read) divide(messages []message.Message, from int64, maxBytes int) (pieces []piece) {
	if from < r.view.Compacted.End() {
		hidden := r.view.Compacted.Cursor(from)
		messages = slices.DeleteFunc(messages, func(m message.Message) bool { return hidden.Hides(stored.Offset(&m)) })
	}
	for len(messages) > 0 {
		n, size, limit := 0, record.HeaderSize, r.history.Limit(stored.Offset(&messages[0]))
		for ; n < len(messages); n++ {
			m := &messages[n]
			grown := size + len(m.Payload) + len(m.UserHeaders) + recordFrame
			if n > 0 && (grown > maxBytes || stored.Offset(m) >= limit) {
				break
			}
			size = grown
		}
		pieces = append(pieces, piece{from: from, messages: messages[:n], size: size})
		from, messages = stored.Offset(&messages[n-1])+1, messages[n:]
	}
	return pieces
}

// build sets the batches of a piece.
func (r *read) build(piece *piece) {
	p := r.p
	b, _ := p.batchers.Get().(*message.Batcher)
	if b == nil {
		b = &message.Batcher{Codec: p.Codec, ProducerCodec: p.ProducerCodec}
	}
	b.LogAppendTime, b.Unreadable = r.view.LogAppendTime, p.skip
	memory, buffer := p.buffers.Get(piece.size)
	var out []byte
	out, piece.done = b.Append(memory, piece.messages, message.Want{From: piece.from, MaxBytes: math.MaxInt})
	b.Unreadable = nil
	p.batchers.Put(b)

	for batch, rest, err := record.Parse(out); err == nil; batch, rest, err = record.Parse(rest) {
		batch.SetLeaderEpoch(r.history.At(batch.LastOffset()))
		built := batchcache.Batch{Batch: batch}
		if n := len(batch.Bytes); n == len(out) && n > piece.size/4*3 && &out[0] == &memory[:1][0] {
			built.Buffer, buffer = buffer, nil // it wastes little of the memory
		} else {
			built.Bytes, built.Buffer = p.buffers.Clone(batch.Bytes)
		}
		piece.batches = append(piece.batches, built)
	}
	buffer.Release()
}

func (p *Reader) skip(offset int64, cause error) {
	p.Scanner.Damage.Skip(gaps.Range{First: offset, Next: offset + 1}, cause)
}
