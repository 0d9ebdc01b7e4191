// Package outcome decides for the audit log whether an administrative change has taken effect.
package outcome

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/security"
)

// inconclusive are the errors after which a change may have taken effect. They include those that
// send a client elsewhere, because the storage can become unreachable between the steps of a change.
var inconclusive = []int16{
	kerr.RequestTimedOut.Code, kerr.UnknownServerError.Code, kerr.KafkaStorageError.Code,
	kerr.NotController.Code, kerr.NotLeaderForPartition.Code,
	kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code, kerr.CoordinatorLoadInProgress.Code,
}

// Of returns the outcome of a change from the Kafka error codes of its parts. The change counts as made if any part
// has succeeded, and as refused only if every part has certainly failed.
func Of(codes ...int16) security.Outcome {
	switch {
	case slices.Contains(codes, 0):
		return security.ChangeMade
	case len(codes) == 0, slices.ContainsFunc(codes, func(code int16) bool { return slices.Contains(inconclusive, code) }):
		return security.ChangeUnknown
	}
	return security.ChangeRefused
}
