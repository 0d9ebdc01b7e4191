package anomaly

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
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
