package rehearsal

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

const (
	// maxInFlight is the number of unacknowledged records at which a partition is passed over.
	maxInFlight        = 20
	abortEvery         = 4
	transactionTimeout = 30 * time.Second
)

// numbering returns a function that yields the values for a new producer's records, in order.
func (w *workload) numbering() (next func() anomaly.Value) {
	v := anomaly.Value{Producer: int(w.producers.Add(1))}
	return func() anomaly.Value {
		v.Sequence++
		// A record's size follows from its sequence number. If the topic refuses large records, skip their numbers.
		if isLarge(v) && w.onlySmall.Load() {
			v.Sequence++
		}
		return v
	}
}

// produce runs an idempotent producer. It keeps several requests in flight, and retries them
// through any outage, so that the broker has to recognize duplicates.
func (w *workload) produce(ctx context.Context) error {
	var (
		pending  sync.WaitGroup
		failure  atomic.Pointer[error]
		inFlight = make([]atomic.Int32, w.cluster.partitions)
		next     = w.numbering()
	)
	defer pending.Wait()
	return w.rounds(ctx, func(client *kgo.Client) error {
		if err := failure.Load(); err != nil {
			return w.failed("the idempotent producer", anomaly.Produce, time.Time{}, *err)
		}
		began := time.Now()
		for partition := range w.cluster.partitions {
			if inFlight[partition].Load() >= maxInFlight {
				continue
			}
			inFlight[partition].Add(1)
			pending.Add(1)
			client.Produce(ctx, encode(next(), partition), func(r *kgo.Record, err error) {
				defer pending.Done()
				inFlight[partition].Add(-1)
				w.sent(r, err)
				if err != nil {
					failure.CompareAndSwap(nil, &err)
				} else {
					w.monitor.completed(activity{writes, partition}, began)
				}
			})
		}
		return nil
	}, kgo.StopProducerOnDataLossDetected())
}

// transact runs a transactional producer. Each transaction spans all partitions, and some are aborted.
func (w *workload) transact(ctx context.Context) error {
	next, count := w.numbering(), 0
	failed := func(step anomaly.Step, began time.Time, err error) error {
		// A client that has not completed a transaction yet may be fenced through no fault of the cluster: an
		// InitProducerId request that was abandoned during an outage can arrive late. So its error is not recorded as
		// a failure. A refusal that persists is still noticed, as a client that does not recover.
		if count == 0 {
			return err
		}
		return w.failed("the transactional producer", step, began, err)
	}
	return w.rounds(ctx, func(client *kgo.Client) error {
		if _, _, err := client.ProducerID(ctx); err != nil {
			return failed(anomaly.Initialize, time.Time{}, err)
		}
		began, transaction := time.Now(), anomaly.Transaction{Outcome: anomaly.Aborted}
		if err := client.BeginTransaction(); err != nil {
			return failed(anomaly.Initialize, time.Time{}, err)
		}
		// The transaction is recorded on every return, with the outcome that it has reached by then.
		defer w.recorder.update(func(h *anomaly.History, done *Counts) {
			h.Transactions = append(h.Transactions, transaction)
			if transaction.Outcome == anomaly.Committed {
				done.Transactions++
			}
		})
		var records []*kgo.Record
		for partition := range w.cluster.partitions {
			v := next()
			transaction.Values, records = append(transaction.Values, v), append(records, encode(v, partition))
		}
		results := client.ProduceSync(ctx, records...)
		for _, result := range results {
			w.sent(result.Record, result.Err)
		}
		if err := results.FirstErr(); err != nil {
			return failed(anomaly.Produce, began, err)
		}
		commit := (count+1)%abortEvery != 0
		if commit {
			transaction.Outcome = anomaly.Undecided
		}
		if err := client.EndTransaction(ctx, kgo.TransactionEndTry(commit)); err != nil {
			return failed(anomaly.End, began, err)
		}
		count++
		if commit {
			transaction.Outcome = anomaly.Committed
			w.monitor.completed(activity{work: transactions}, began)
		}
		return nil
	}, kgo.TransactionalID(w.cluster.name), kgo.TransactionTimeout(transactionTimeout))
}

func (w *workload) sent(r *kgo.Record, err error) {
	send := anomaly.Send{Record: decode(r), Acknowledged: err == nil}
	w.recorder.update(func(h *anomaly.History, done *Counts) {
		h.Sends = append(h.Sends, send)
		if send.Acknowledged {
			done.Acknowledged++
		}
	})
}

// failed returns err, and records it if the broker has refused the producer for good, other than for
// the topic's limits. The checker decides whether that is an anomaly. began is the start of the
// transaction, if one is open.
func (w *workload) failed(client string, step anomaly.Step, began time.Time, err error) error {
	if code := refusal(err); code != nil && !beyondLimits(err) {
		failure := anomaly.Failure{Client: client, Step: step, At: time.Now(), Code: code.Code, Detail: err.Error()}
		if !began.IsZero() {
			failure.Age, failure.Timeout = elapsed(began), transactionTimeout
		}
		w.recorder.update(func(h *anomaly.History, _ *Counts) { h.Failures = append(h.Failures, failure) })
	}
	return err
}
