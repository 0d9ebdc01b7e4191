package state

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/iolock"
)

// ErrSuperseded says that a later run has claimed the migration.
var ErrSuperseded = errors.New("another run has taken over")

// Log reads and appends to the state topic. Its State is the result of the records that it has read or written.
//
// Append may be called concurrently. It changes only the parts of State that its entries name, so a goroutine may read
// a Partition for which no other goroutine appends. All other uses must be exclusive.
type Log struct {
	State State

	target *cluster.Cluster
	ref    cluster.Ref

	mu       iolock.Mutex
	end      int64     // State includes the records below this offset
	own      position  // of this Log's claim; zero before Claim
	producer int64     // the producer ID with which this Log writes
	appended int64     // how many records this Log has written, which is the next sequence number
	written  time.Time // when it wrote the last one
	failed   error     // an append has failed, and its record may still arrive
}

// Open reads a state topic. The Log uses target from then on.
func Open(ctx context.Context, target *cluster.Cluster, topic cluster.Topic) (*Log, error) {
	l := &Log{target: target, ref: cluster.Ref{Partition: cluster.Partition{Topic: topic.Name}, ID: topic.ID}}
	return l, l.Refresh(ctx)
}

// Refresh reads what other processes have appended. If this Log has a claim, and finds a later one, Refresh returns
// ErrSuperseded.
func (l *Log) Refresh(ctx context.Context) error {
	b, err := l.bounds(ctx, l.target)
	if err != nil {
		return err
	}
	err = l.readTo(ctx, b.End)
	// An entry that needs a missing earlier one fails with errMissing. Deleted records would explain that.
	lacksDeletedEntry := err != nil && b.Start > 0
	deletedBeyondSnapshot := b.Start > l.State.lastSnapshot.offset
	switch {
	case err != nil && !errors.Is(err, errMissing):
		return err
	case l.superseded() != nil:
		return l.superseded()
	case deletedBeyondSnapshot, lacksDeletedEntry:
		return fmt.Errorf("the first %d records of the state topic %s were deleted", b.Start, l.ref.Topic)
	default:
		return err
	}
}

func (l *Log) bounds(ctx context.Context, target *cluster.Cluster) (b cluster.Bounds, err error) {
	err = target.Retry(ctx, func() error {
		bounds, err := target.Bounds(ctx, []cluster.Partition{l.ref.Partition})
		var exists bool
		b, exists = bounds[l.ref.Partition]
		if err == nil && !exists {
			return fmt.Errorf("%s: %w", l.ref.Topic, cluster.ErrNoTopic)
		}
		return err
	})
	return b, err
}

// AwaitSuccessor returns once a later run has claimed the migration. It polls the state topic through target, which
// must be a client of its own. After Claim, it may be called concurrently with all other methods.
func (l *Log) AwaitSuccessor(ctx context.Context, target *cluster.Cluster, interval time.Duration) error {
	from := cluster.Read{Ref: l.ref, Offset: l.own.offset}
	for found := false; !found; {
		if err := backoff.Sleep(ctx, interval); err != nil {
			return err
		}
		b, err := l.bounds(ctx, target)
		if err == nil {
			err = target.Scan(ctx, from, b.End, cluster.Uncommitted, func(r *cluster.Record) bool {
				from.Offset = r.Offset + 1
				found = generationOf(r.Value) > l.own.generation
				return !found
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// superseded returns ErrSuperseded if this Log has a claim, and State has a later one.
func (l *Log) superseded() error {
	if l.own.generation == 0 || l.own == l.State.claimed {
		return nil
	}
	return fmt.Errorf("%w, on %s", ErrSuperseded, l.State.Claim.Host)
}

// readTo brings State up to the offset end. It applies no record after a claim that supersedes this Log's.
func (l *Log) readTo(ctx context.Context, end int64) error {
	if end < l.end {
		return fmt.Errorf("the target has lost acknowledged records of the state topic %s", l.ref.Topic)
	}
	next := l.end
	err := l.scan(ctx, l.end, end, func(r *cluster.Record) (bool, error) {
		missed := r.Offset > next
		err := l.State.fold(r.Offset, r.Value, missed)
		next = r.Offset + 1
		return l.superseded() == nil, err // the next run's entries would change partitions that are in use
	})
	if err == nil {
		l.end = end
	}
	return err
}

// scan calls visit for each record from the offset from up to end. It fails at a record that no migration has written.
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

// copies reads the state topic from a position on, and calls visit for each span in a partition's valid Copied entries.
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
func (l *Log) Claim(ctx context.Context, claim Claim) error {
	return l.claim(ctx, claim, math.MaxInt64)
}

// claim stores a claim of the next generation. If the state's generation is above latest, it returns ErrSuperseded
// instead.
func (l *Log) claim(ctx context.Context, claim Claim, latest int64) (err error) {
	l.producer, err = l.target.NewProducerID(ctx)
	if err != nil {
		return err
	}
	for { // another run may claim the same generation first, and this one then tries the next
		if l.State.Started() && l.State.Claim.SameOffsets != claim.SameOffsets {
			return fmt.Errorf("%w with other --offsets, on %s", ErrSuperseded, l.State.Claim.Host)
		}
		if l.State.Generation() > latest {
			return fmt.Errorf("%w, on %s", ErrSuperseded, l.State.Claim.Host)
		}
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
	return l.append(ctx, entries, maxRecord)
}

// AppendDerived is Append for entries that any process can derive from the target. A Log without a claim must not
// store them, so it only applies them to its State.
func (l *Log) AppendDerived(ctx context.Context, entries ...Entry) error {
	if l.own.generation == 0 {
		return l.State.apply(l.State.claimed, entries)
	}
	return l.Append(ctx, entries...)
}

func (l *Log) append(ctx context.Context, entries []Entry, recordLimit int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(entries) > 0 && l.failed == nil {
		var value []byte
		value, entries = encode(l.own.generation, entries, recordLimit)
		_, l.failed = l.write(ctx, value)
		if l.failed == nil {
			l.failed = l.superseded()
		}
	}
	return l.failed
}

// write appends a record, and brings State up to date: it first applies what others have appended before that record.
func (l *Log) write(ctx context.Context, value []byte) (offset int64, err error) {
	var b record.Builder
	b.Begin(nil, record.Start{BaseTimestamp: time.Now().UnixMilli()})
	b.Add(&record.Record{Key: []byte(recordKey), Value: value})
	batch, err := cluster.SealBatch(&b, l.producer, l.appended)
	if err != nil {
		return 0, err
	}
	if err := l.target.Retry(ctx, func() error {
		written := l.target.Produce(ctx, []cluster.Write{{Ref: l.ref, Batch: batch}})[0]
		offset = written.BaseOffset
		if errors.Is(written.Err, kerr.OutOfOrderSequenceNumber) {
			return fmt.Errorf("acknowledged records are lost: %w", written.Err)
		}
		return written.Err
	}); err != nil {
		return 0, fmt.Errorf("writing to the state topic %s: %w", l.ref.Topic, err)
	}
	l.appended, l.written = l.appended+1, time.Now()
	if err := l.readTo(ctx, offset); err != nil {
		return 0, err
	}
	l.end = offset + 1
	return offset, l.State.fold(offset, value, false)
}
