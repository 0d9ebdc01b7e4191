package history

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// retriable reports whether an error of franz-go only means that a request should be sent again.
func retriable(err error) bool {
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		return refusal.Retriable || refusal == kerr.ConcurrentTransactions
	}
	_, network := errors.AsType[net.Error](err)
	return network || errors.Is(err, io.EOF) || kgo.IsRetryableBrokerErr(err)
}

// attempt records the failures of a franz-go producer, or of one of its transactions.
type attempt struct {
	ctx      context.Context // Errors after its end come from the workload's shutdown.
	recorder *recorder
	client   string
	began    time.Time
	timeout  time.Duration
}

// attempt takes the transaction's timeout, or zero for work outside a transaction.
func (r *recorder) attempt(ctx context.Context, client string, timeout time.Duration) attempt {
	return attempt{ctx, r, client, time.Now(), timeout}
}

// ok reports whether a step succeeded, and records a failure if it did not.
func (a attempt) ok(step Step, err error) bool {
	if err == nil || a.ctx.Err() != nil {
		return err == nil
	}
	failure := Failure{Client: a.client, Step: step, Detail: err.Error(), GaveUp: retriable(err), Timeout: a.timeout}
	if refusal, ok := errors.AsType[*kerr.Error](err); ok {
		failure.Code = refusal.Code
	}
	if a.timeout > 0 {
		failure.Age = time.Since(a.began)
	}
	a.recorder.addFailure(failure)
	return false
}

// initialize gets a producer's ID, which ends the transaction of its predecessor.
// After a retriable error, the caller starts again with a new client.
func (r *recorder) initialize(ctx context.Context, name string, client *kgo.Client) bool {
	_, _, err := client.ProducerID(ctx)
	return !retriable(err) && r.attempt(ctx, name, 0).ok(Initialize, err)
}

// countReasons returns how many failures each reason explains.
func countReasons(h History) map[Reason]int {
	counts := map[Reason]int{}
	for _, f := range h.Failures {
		counts[cmp.Or(f.Reason(), "unexplained")]++
	}
	return counts
}
