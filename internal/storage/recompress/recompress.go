// Package recompress converts batches to their topic's compression.type, in bounded memory.
package recompress

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/batchformat"
	"github.com/iggykafka/gateway/internal/util/workmem"
)

const (
	// memoryBytes bounds the conversions of a store, and their results. One conversion may exceed it.
	memoryBytes = 128 << 20
	// The size of the converted batch is unknown in advance, so memory is reserved in attempts. The first allows for
	// usualBytes, which clients do not exceed by default, or for growth times the original if that is more. Each
	// further attempt allows for growth times as much as the one before.
	usualBytes = 1 << 20
	growth     = 8
)

type fetchLimitKey struct{}

// WithFetchLimit returns a context that tells Convert the size in bytes of the largest batch that consumers can fetch.
// A converted batch must not exceed it.
func WithFetchLimit(ctx context.Context, bytes int) context.Context {
	return context.WithValue(ctx, fetchLimitKey{}, bytes)
}

// Converter converts batches within one budget of memory, which the partitions of a store share.
type Converter struct {
	memory *workmem.Pool[backend.Partition]
}

// New returns a Converter.
func New() *Converter {
	return &Converter{workmem.New[backend.Partition](workmem.Options{Size: memoryBytes, FreeRatio: 1})}
}

// Needed reports whether a topic stores a batch in another codec.
func Needed(b *record.Batch, cfg *topicconfig.Config) bool {
	return cfg.Recompress && b.Codec() != cfg.Codec && !b.Control()
}

// Convert returns a copy of a batch in the topic's codec. Unless there is an error, the caller calls release when it
// no longer needs the copy. As in Kafka, max.message.bytes also applies to the copy.
func (c *Converter) Convert(
	ctx context.Context, id backend.Partition, b record.Batch, cfg *topicconfig.Config,
) (converted record.Batch, release func(), err error) {
	limit, limitName := int(cfg.MaxMessageBytes), "max.message.bytes"
	if fetchable, ok := ctx.Value(fetchLimitKey{}).(int); ok && fetchable < limit {
		limit, limitName = fetchable, "what max_frame_size leaves for it in a Fetch response"
	}
	attempts := workmem.Attempts{
		First: max(usualBytes, growth*int64(len(b.Bytes))), Last: int64(limit), Factor: growth,
		Fixed:    b.DecoderMemory() + batchformat.EncoderBytes,
		Copies:   2, // while its buffer grows, the copy exists twice
		TooSmall: func(err error) bool { return errors.Is(err, record.ErrTooLong) },
	}
	claim, err := c.memory.Attempt(ctx, id, attempts, func(size int64) (err error) {
		converted, err = record.Recompress(ctx, b, cfg.Codec, int(size))
		return err
	})
	if errors.Is(err, record.ErrTooLong) {
		return record.Batch{}, nil, fmt.Errorf("%w: with the topic's compression.type, the batch exceeds %s (%d)", backend.ErrTooLarge, limitName, limit)
	}
	if err != nil {
		return record.Batch{}, nil, err
	}
	// Keep only the memory for the result, and for one more copy that the store may make of it.
	claim.Shrink(claim.Held() - 2*int64(cap(converted.Bytes)))
	return converted, claim.Release, nil
}
