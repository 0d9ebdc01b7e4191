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

// replayed is the catalog that results from a topic's records before the offset next. It is immutable once it is
// published in Store.current.
type replayed struct {
	catalog *catalog.Catalog
	topic   uuid.UUID
	next    int64
	last    anchor // the last record that was read
}

// anchor identifies a record, to recognize the log that was read.
type anchor struct {
	offset, timestamp int64
	key, value        uint32 // checksums
}

// advance returns the state at the end of the log. If it can, it applies only the new records to a clone of r.
//
// It replays the whole log instead in two cases. If the last record that r has read is gone or different, the log may
// have lost records and grown again. If an offset after that record is missing, compaction may have removed a tombstone
// that this gateway has not seen.
func (r *replayed) advance(ctx context.Context, log Log, at Extent) (*replayed, error) {
	mayContinue := r.topic == at.ID && r.next > 0 && r.next <= at.End && r.last.offset >= at.Start
	if mayContinue {
		state, continuous, err := r.applyNew(ctx, log, at)
		if err != nil || continuous {
			return state, err
		}
	}
	state := &replayed{catalog: catalog.New(), topic: at.ID, next: at.End}
	return state, scan(ctx, log, at, at.Start, state.apply)
}

// applyNew returns a clone of r with the records from r.next on. continuous reports whether the log still has the last
// record of r, and every offset from r.next on. If it does not, the clone must not be used.
func (r *replayed) applyNew(ctx context.Context, log Log, at Extent) (state *replayed, continuous bool, err error) {
	state = &replayed{catalog: r.catalog.Clone(), topic: at.ID, next: at.End, last: r.last}
	foundLast := false
	var applied int64
	err = scan(ctx, log, at, r.last.offset, func(a anchor, data *catalog.Record) {
		if a == r.last {
			foundLast = true
		}
		if a.offset >= r.next {
			state.apply(a, data)
			applied++
		}
	})
	return state, foundLast && applied == at.End-r.next, err
}

func (r *replayed) apply(a anchor, data *catalog.Record) {
	r.last = a
	if data != nil {
		r.catalog.Apply(a.offset, *data)
	}
}

// scan visits the records from an offset to at.End. For a transaction's marker, the second argument of visit is nil.
// Like other registries, scan also visits the records of open and aborted transactions.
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
				a := anchor{
					offset:    b.BaseOffset + int64(r.OffsetDelta),
					timestamp: b.BaseTimestamp + r.TimestampDelta,
					key:       crc32.ChecksumIEEE(r.Key),
					value:     crc32.ChecksumIEEE(r.Value),
				}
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
