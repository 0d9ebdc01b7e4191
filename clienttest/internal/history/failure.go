package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Failure is an error that a client library returned to the application, and that ended a
// transaction or a producer.
type Failure struct {
	Client string
	Step   Step
	At     time.Time
	// Code is Kafka's error code, or 0 if the error has none.
	Code   int16
	Detail string
	// GaveUp means that the error was retriable, and the library stopped retrying.
	GaveUp bool
	// Age is the time since the transaction began, and Timeout its transaction.timeout.ms.
	// Both are zero outside a transaction.
	Age, Timeout time.Duration
}

// Step is what a client was doing.
type Step string

// The steps of a producer.
const (
	Initialize  Step = "initialize"
	Produce     Step = "produce"
	SendOffsets Step = "send offsets"
	End         Step = "end"
)

// Reason is why a transaction may fail. docs/reference/groups.md lists the same reasons.
type Reason string

// The reasons.
const (
	TimedOut        Reason = "transaction timeout"
	LostMembership  Reason = "group membership changed"
	StoppedRetrying Reason = "client stopped retrying"
)

// membershipErrors refuse the offsets of a consumer that may no longer own their partitions.
var membershipErrors = []error{
	kerr.UnknownMemberID, kerr.IllegalGeneration, kerr.StaleMemberEpoch, kerr.RebalanceInProgress, kerr.GroupIDNotFound,
}

// Reason returns "" if no single fault may cause the failure. The workload's clients retry
// without limit wherever their library can, which is at every step but SendOffsets.
func (f Failure) Reason() Reason {
	switch {
	case f.Timeout > 0 && f.Age >= f.Timeout:
		return TimedOut
	case f.Step == SendOffsets && slices.Contains(membershipErrors, kerr.ErrorForCode(f.Code)):
		return LostMembership
	case f.Step == SendOffsets && f.GaveUp:
		return StoppedRetrying
	}
	return ""
}

func (f Failure) String() string {
	return fmt.Sprintf("%s, at %s in step %q, %v into its transaction: %s",
		f.Client, f.At.Format("15:04:05.000"), f.Step, f.Age.Round(time.Millisecond), f.Detail)
}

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
func (h History) countReasons() map[Reason]int {
	counts := map[Reason]int{}
	for _, f := range h.Failures {
		counts[cmp.Or(f.Reason(), "unexplained")]++
	}
	return counts
}
