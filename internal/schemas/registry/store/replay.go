package store

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
)

// replayed is the result of a topic's records before an offset. It is immutable once it is published.
type replayed struct {
	catalog *catalog.Catalog
	topic   uuid.UUID
	next    int64
	last    anchor
}

// anchor identifies a record, to recognize the log that was read.
type anchor struct {
	offset, timestamp int64
	key, value        uint32
}

// advance returns the state at the end of the log. It starts over unless the log still has the last
// record that was read, and every offset since. Otherwise the log may have lost records and grown
// again, or compaction may have removed a tombstone that this gateway has not seen.
func (r *replayed) advance(ctx context.Context, log Log, at Extent) (*replayed, error) {
	if r.topic == at.ID && r.next > 0 && r.next <= at.End && r.last.offset >= at.Start {
		state, anchored, missing := &replayed{r.catalog.Clone(), at.ID, at.End, r.last}, false, at.End-r.next
		err := scan(ctx, log, at, r.last.offset, func(a anchor, data *catalog.Record) {
			anchored = anchored || a == r.last
			if a.offset >= r.next {
				missing--
				state.apply(a, data)
			}
		})
		if err != nil || anchored && missing == 0 {
			return state, err
		}
	}
	state := &replayed{catalog: catalog.New(), topic: at.ID, next: at.End}
	return state, scan(ctx, log, at, at.Start, state.apply)
}

func (r *replayed) apply(a anchor, data *catalog.Record) {
	r.last = a
	if data != nil {
		r.catalog.Apply(a.offset, *data)
	}
}

// scan visits the records from an offset to the end. The data of a transaction's marker is nil. Like
// other registries, it reads uncommitted records.
func scan(ctx context.Context, log Log, at Extent, offset int64, visit func(anchor, *catalog.Record)) error {
	for offset < at.End {
		from := offset
		rest, err := log.Read(ctx, at.ID, offset)
		for err == nil && len(rest) > 0 && offset < at.End {
			var b record.Batch
			if b, rest, err = record.Parse(rest); err != nil {
				break
			}
			if !b.ValidCRC() {
				return fmt.Errorf("%w at offset %d", record.ErrCorrupt, b.BaseOffset)
			}
			err = b.Read(ctx, math.MaxInt32, func(r *record.Record) error {
				a := anchor{b.BaseOffset + int64(r.OffsetDelta), b.BaseTimestamp + r.TimestampDelta, crc32.ChecksumIEEE(r.Key), crc32.ChecksumIEEE(r.Value)}
				switch {
				case a.offset < offset || a.offset >= at.End:
				case b.Control():
					visit(a, nil)
				default:
					visit(a, &catalog.Record{Key: r.Key, Value: r.Value})
				}
				return nil
			})
			offset = max(offset, b.LastOffset()+1)
		}
		if err != nil && !errors.Is(err, record.ErrShort) { // a Fetch response can end within a batch
			return err
		}
		if offset == from {
			return fmt.Errorf("%w: no records at offset %d", backend.ErrUnavailable, offset)
		}
	}
	return nil
}
