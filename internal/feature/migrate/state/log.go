package state

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// ErrSuperseded says that a later run has claimed the migration.
var ErrSuperseded = errors.New("another run has taken over")

// Log is the state topic, and the State up to where it has been read.
//
// Append may be called concurrently. It changes only what its entries name, so a goroutine may
// read a Partition that no other goroutine appends for. All other uses must be exclusive.
type Log struct {
	State State

	target *cluster.Cluster
	ref    cluster.Ref

	mu       sync.Mutex
	end      int64 // State has the records below
	own      position
	producer int64
	appended int64
	failed   error // an append has failed, and its record may still arrive
}

// Open reads a state topic. The Log uses target from then on.
func Open(ctx context.Context, target *cluster.Cluster, topic cluster.Topic) (*Log, error) {
	l := &Log{target: target, ref: cluster.Ref{Partition: cluster.Partition{Topic: topic.Name}, ID: topic.ID}}
	return l, l.Refresh(ctx)
}

// Refresh reads what others have appended. After Claim, it returns ErrSuperseded if that is a claim.
func (l *Log) Refresh(ctx context.Context) error {
	var end int64
	if err := l.target.Retry(ctx, func() error {
		bounds, err := l.target.Bounds(ctx, []cluster.Partition{l.ref.Partition})
		b, exists := bounds[l.ref.Partition]
		if end = b.End; err == nil && !exists {
			return fmt.Errorf("%s: %w", l.ref.Topic, cluster.ErrNoTopic)
		}
		if err == nil && b.Start > 0 {
			return fmt.Errorf("the first %d records of the state topic %s were deleted", b.Start, l.ref.Topic)
		}
		return err
	}); err != nil {
		return err
	}
	if err := l.readTo(ctx, end); err != nil {
		return err
	}
	return l.superseded()
}

func (l *Log) superseded() error {
	if l.own.generation == 0 || l.own == l.State.claimed {
		return nil
	}
	return fmt.Errorf("%w, on %s", ErrSuperseded, l.State.Claim.Host)
}

func (l *Log) readTo(ctx context.Context, end int64) error {
	if end < l.end {
		return fmt.Errorf("the target has lost acknowledged records of the state topic %s", l.ref.Topic)
	}
	err := l.scan(ctx, l.end, end, func(r *cluster.Record) (bool, error) {
		err := l.State.fold(r.Offset, r.Value)
		return l.superseded() == nil, err // the next run's entries would change partitions that are in use
	})
	if err == nil {
		l.end = end
	}
	return err
}

func (l *Log) scan(ctx context.Context, from, end int64, visit func(*cluster.Record) (more bool, err error)) error {
	var invalid error
	err := l.target.Scan(ctx, cluster.Read{Ref: l.ref, Offset: from}, end, cluster.Uncommitted, func(r *cluster.Record) bool {
		more, err := false, errors.New("the record was not written by a migration")
		if string(r.Key) == recordKey {
			more, err = visit(r)
		}
		if err != nil {
			invalid = fmt.Errorf("state topic %s, offset %d: %w", l.ref.Topic, r.Offset, err)
		}
		return more && err == nil
	})
	return errors.Join(err, invalid)
}

// copies visits the spans of a partition's Copied entries from a position on.
func (l *Log) copies(ctx context.Context, name cluster.Partition, at position, visit func(Span) bool) error {
	return l.scan(ctx, at.offset, l.end, func(r *cluster.Record) (bool, error) {
		generation, entries, err := decode(r.Value)
		if err != nil || !at.admits(generation, entries) {
			return true, err
		}
		for _, e := range entries {
			if copied, ok := e.(*Copied); ok && copied.Partition == name {
				for _, span := range copied.spans() {
					if !visit(span) {
						return false, nil
					}
				}
			}
		}
		return true, nil
	})
}

// Claim makes this the only run whose entries count.
func (l *Log) Claim(ctx context.Context, claim Claim) (err error) {
	if l.producer, err = l.target.NewProducer(ctx); err != nil {
		return err
	}
	for { // until no other claim of the same generation comes first
		generation := l.State.claimed.generation + 1
		value, _ := encode(generation, []Entry{&claim}, maxRecord)
		offset, err := l.write(ctx, value)
		if err != nil {
			return err
		}
		if at := (position{offset, generation}); at == l.State.claimed {
			l.own = at
			return nil
		}
	}
}

// maxRecord is the size from which Append begins another record.
const maxRecord = 256 << 10

// Append stores entries and applies them to State. If it fails, a prefix may be stored, and the
// Log cannot be appended to again.
func (l *Log) Append(ctx context.Context, entries ...Entry) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(entries) > 0 && l.failed == nil {
		var value []byte
		value, entries = encode(l.own.generation, entries, maxRecord)
		if _, l.failed = l.write(ctx, value); l.failed == nil {
			l.failed = l.superseded()
		}
	}
	return l.failed
}

// write appends a record, and brings State up to it.
func (l *Log) write(ctx context.Context, value []byte) (offset int64, err error) {
	var b record.Builder
	b.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli()})
	b.Add(&record.Record{Key: []byte(recordKey), Value: value})
	batch, err := cluster.Seal(&b, l.producer, l.appended)
	if err != nil {
		return 0, err
	}
	if err := l.target.Retry(ctx, func() error {
		written := l.target.Produce(ctx, []cluster.Write{{Ref: l.ref, Batch: batch}})[0]
		if offset = written.Base; errors.Is(written.Err, kerr.OutOfOrderSequenceNumber) {
			return fmt.Errorf("acknowledged records are lost: %w", written.Err)
		}
		return written.Err
	}); err != nil {
		return 0, fmt.Errorf("writing to the state topic %s: %w", l.ref.Topic, err)
	}
	l.appended++
	if err := l.readTo(ctx, offset); err != nil {
		return 0, err
	}
	l.end = offset + 1
	return offset, l.State.fold(offset, value)
}
