package watchdog

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/internal/health/watchdog/alarm"
)

// verdict says who is responsible for the result of a call or request.
type verdict uint8

const (
	succeeded verdict = iota
	// refused is the response of a working gateway to a client's mistake.
	refused
	// failed means that a correct client must retry.
	failed
	// unexplained is UNKNOWN_SERVER_ERROR, which a plugin's own errors become, whatever they mean.
	unexplained
	// abandoned means that the client has left early, or has set a short timeout.
	abandoned
)

// overdue is the age beyond which a call counts as failing, whatever its client's timeout.
const overdue alarm.Ticks = 5

var (
	errOverdue  = errors.New("the backend does not respond")
	errPanicked = errors.New("the backend has panicked")
	// errInconclusive is the result of a call that has neither failed nor reached the storage.
	errInconclusive = errors.New("inconclusive")
)

// judgeCode judges what a client is told. The codes that send it to another gateway count too,
// because the tracker keeps only the subjects that are this gateway's to serve.
func judgeCode(op operation, code int16) verdict {
	switch kerr.ErrorForCode(code) {
	case nil:
		return succeeded
	case kerr.RequestTimedOut, kerr.KafkaStorageError, kerr.NotEnoughReplicas, kerr.NotEnoughReplicasAfterAppend,
		kerr.BrokerNotAvailable, kerr.NetworkException, kerr.NotController, kerr.CoordinatorNotAvailable,
		kerr.CoordinatorLoadInProgress, kerr.ConcurrentTransactions, kerr.ShareSessionLimitReached:
		return failed
	case kerr.NotLeaderForPartition, kerr.LeaderNotAvailable, kerr.NotCoordinator:
		if op != opOtherRequests { // other requests have no subject that tells whether this is the right gateway
			return failed
		}
	case kerr.CorruptMessage:
		if op == opFetch { // in a Produce response, it would be about the client's own batch
			return failed
		}
	case kerr.UnknownServerError:
		return unexplained
	}
	return refused
}

// judgeError judges an error of the backend by the code that it becomes. Without a decorator, no
// plugin can have caused it.
func judgeError(err error, decorated bool) verdict {
	switch {
	case isAny(err, errInconclusive, backend.ErrNotController, backend.ErrMirror):
		return refused
	case isAny(err, errOverdue, errPanicked):
		return failed
	}
	v := judgeCode(opAppend, errcode.ForPartition(err))
	if v == unexplained && !decorated {
		return failed
	}
	return v
}

// judgeCall is judgeError for a call whose client may have left. If it has left, the call counts as failed only if it
// was overdue by then, and otherwise as abandoned. judgeCall also returns the error to report.
func judgeCall(ctx context.Context, err error, age alarm.Ticks, decorated bool) (verdict, error) {
	switch v := judgeError(err, decorated); {
	case v == refused, ctx.Err() == nil:
		return v, err
	case age > overdue:
		return failed, errOverdue
	}
	return abandoned, err
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// isTimeout reports whether an error says no more than that a call or request was late.
func isTimeout(err error) bool {
	return isAny(err, errOverdue, errNoResponse, context.DeadlineExceeded) || err.Error() == kerr.RequestTimedOut.Message
}
