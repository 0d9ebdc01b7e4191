package backend

import (
	"context"
	"math"
)

// LossRecovery is the optional capability to report lost records, and to let an operator accept the loss. There are two
// kinds of loss:
//
//   - The end of a log is gone, although its records were acknowledged. The backend stops serving the partition,
//     because new records would get the offsets of the lost ones.
//   - Records within a log are missing or unreadable. The backend still serves the other records.
//
// Both methods return the same errors as Logs.Bounds, except for the error that reports the loss.
type LossRecovery interface {
	// PendingLoss returns the loss that keeps a partition from being served, or the zero Loss.
	PendingLoss(ctx context.Context, p Partition) (Loss, error)
	// AcceptLoss serves a partition again from where its log now ends, and returns the loss that it has accepted. If
	// there is none, it returns the zero Loss and changes nothing. The operator's consent covers one loss, and is not
	// remembered after the call, even if the call fails. principal is who consented, for the backend's log.
	AcceptLoss(ctx context.Context, p Partition, principal string) (Loss, error)
}

// Loss is the range of offsets whose records a log has lost. It is empty if From equals To.
type Loss struct {
	// From is the first lost offset. The log continues there, unless the loss is Unreadable.
	From int64
	// To is the log end offset that the log is known to have reached. It may have been higher.
	To int64
	// Unreadable is true if the log has the records, but cannot read them. Its other records are
	// served. Accepting the loss makes consumers skip the offsets, which are never reused. To is then
	// the offset after them, or UnknownEnd.
	Unreadable bool
	// Next is the offset of the next record, if other records have taken the offsets from From on. Otherwise it is 0.
	Next int64
	// MaySkip is true if the storage gives the next record a higher offset after a crash, which is not known beforehand.
	MaySkip bool
	// Note is what else accepting the loss does, as a clause for the operator. It may be empty.
	Note string
}

// UnknownEnd is Loss.To if the unreadable records may be the last ones.
const UnknownEnd = math.MaxInt64

// Empty reports whether nothing was lost.
func (l Loss) Empty() bool { return l.To <= l.From }
