package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/part"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/writer"
)

// This file implements backend.Transactions: it writes transaction markers, and answers queries from the partitions'
// transaction indexes (package txn). An index can lag behind its log, so each query first brings it up to date with
// followLog. deferred.go handles the markers of a topic that has disappeared.

// WriteMarkers implements backend.Transactions. A marker is queued and sent like a batch.
func (l *Logs) WriteMarkers(ctx context.Context, markers []backend.Marker) []error {
	errs := appendMarkers(ctx, l.writerOf, markers, l.env.Now())
	for i, err := range errs {
		if errors.Is(err, backend.ErrUnknownTopic) {
			errs[i] = l.deferMarker(ctx, markers[i], err)
		}
	}
	if l.coordinatedElsewhere {
		l.saveAborts(ctx, markers, errs)
	}
	return errs
}

// saveAborts waits until the journal's checkpoint includes the abort markers that have just been written. If that
// fails, it sets their entries in errs. It is only needed for aborts that keep the producer's epoch.
//
// Say that Iggy loses such a marker, and this gateway crashes. The next leader sees an open transaction, and the
// producer's next commit would include the aborted records. A coordinator that restarts with this gateway finds such a
// transaction itself. But a coordinator on another gateway keeps running, so only the checkpoint can tell the next
// leader.
func (l *Logs) saveAborts(ctx context.Context, markers []backend.Marker, errs []error) {
	var saves sync.WaitGroup // the journal combines their commits
	for i, m := range markers {
		// Skip the markers that were not written, commits, and aborts that raise the producer's epoch.
		if errs[i] != nil || m.Commit || m.EpochPerTransaction {
			continue
		}
		saves.Go(func() {
			p, err := l.Get(ctx, m.Partition)
			if err == nil {
				err = p.followLog(ctx)
			}
			if err == nil {
				err = p.txns.SaveAborted(ctx)
			}
			if err != nil && !errors.Is(err, backend.ErrUnknownTopic) { // deferMarker has stored the marker, or the topic is gone
				errs[i] = fmt.Errorf("%w: the abort marker is written, but its checkpoint is not: %v", backend.ErrUnavailable, err)
			}
		})
	}
	saves.Wait()
}

// appendMarkers writes markers with the timestamp at, and returns an error or nil for each.
func appendMarkers(ctx context.Context, writerOf writer.Lookup, markers []backend.Marker, at time.Time) []error {
	results := writer.AppendMarkers(ctx, writerOf, markers, at.UnixMilli())
	errs := make([]error, len(results))
	for i := range results {
		if err := results[i].Err; !errors.Is(err, backend.ErrMirror) { // a mirror has no records of a transaction
			errs[i] = err
		}
	}
	return errs
}

// followLog brings the transaction index up to the known end of the log. It sends no request if the bounds are known
// and the index is current. If the error is a stored.HoleError, the index has been brought up to the hole.
func (p *Partition) followLog(ctx context.Context) (err error) {
	if s := p.bounds.Snapshot(); !s.BoundsKnown() || !s.OffsetsKnown() {
		if _, err = p.Bounds(ctx); err != nil && !stored.IsHoleError(err) {
			return err
		}
	}
	return cmp.Or(p.txns.CatchUp(ctx, p.scanner, p.format), err)
}

// Stable implements backend.Transactions. Its bounds are those of the latest request.
func (p *Partition) Stable(ctx context.Context) (backend.Stable, error) {
	if err := p.followLog(ctx); err != nil && !stored.IsHoleError(err) {
		return backend.Stable{}, err
	}
	return p.txns.Stable(), nil
}

// GuardAppend implements backend.Transactions.
func (p *Partition) GuardAppend(ctx context.Context, w backend.TransactionalWrite) (backend.Guard, error) {
	if err := p.CheckWritable(); err != nil {
		return backend.Guard{}, err
	}
	if err := p.followLog(ctx); err != nil {
		return backend.Guard{}, err
	}
	return p.txns.Guard(w)
}

// TransactionalProducers implements backend.Transactions.
func (p *Partition) TransactionalProducers(ctx context.Context) ([]backend.TransactionalProducer, error) {
	if err := p.followLog(ctx); err != nil {
		return nil, err
	}
	return p.txns.Producers(), nil
}

// catchUpWorkers limits the partitions that OpenTransactions reads at once.
const catchUpWorkers = 16

// OpenTransactions implements backend.Transactions. It leaves out the partitions that are not served. A takeover waits
// for this call, and each partition needs several round trips at that time, so many are read concurrently.
func (l *Logs) OpenTransactions(ctx context.Context) ([]backend.TransactionalProducer, error) {
	partitions := slices.Collect(l.all())
	open := make([][]backend.TransactionalProducer, len(partitions))
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(catchUpWorkers)
	for i, p := range partitions {
		if _, active := p.txns.OpenTransactions(); !active {
			continue
		}
		workers.Go(func() error {
			_, err := l.Get(ctx, p.ID)
			if err == nil {
				err = p.followLog(ctx)
			}
			if err == nil {
				open[i], _ = p.txns.OpenTransactions()
			} else if part.IsGone(err) || stored.IsHoleError(err) || errors.Is(err, backend.ErrStorage) {
				return nil
			}
			return err
		})
	}
	if err := workers.Wait(); err != nil {
		return nil, err
	}
	return slices.Concat(open...), nil
}
