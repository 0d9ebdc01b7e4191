// Package history records what Kafka clients observed while a test injected faults, and has
// package anomaly check it.
//
// A Workload runs producers and group consumers against one topic, and records every
// request and its result in a History. Every record has a unique value, so Check can
// compare all observations with each other and with a final read of the topic. Further
// clients copy that topic exactly once, and keep a table in a compacted topic. Optional
// clients, which the Start methods add, check each response at once: see Action.
//
// The check is strict about errors too: see Failure. Unless Config names another runtime, the
// workload uses no process or file, and connects only with the dialer of Config.Options.
package history

import "github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"

// The types of the checker, so that a test needs only this package.
type (
	Anomaly     = anomaly.Anomaly
	Commit      = anomaly.Commit
	Content     = anomaly.Content
	Copy        = anomaly.Copy
	Failure     = anomaly.Failure
	History     = anomaly.History
	Interval    = anomaly.Interval
	Kind        = anomaly.Kind
	Lookup      = anomaly.Lookup
	OffsetRead  = anomaly.OffsetRead
	Outcome     = anomaly.Outcome
	Position    = anomaly.Position
	Reason      = anomaly.Reason
	Record      = anomaly.Record
	Restore     = anomaly.Restore
	Send        = anomaly.Send
	Step        = anomaly.Step
	Transaction = anomaly.Transaction
	Update      = anomaly.Update
	Value       = anomaly.Value
)

// The outcomes, steps and kinds of anomaly.
const (
	Undecided = anomaly.Undecided
	Committed = anomaly.Committed
	Aborted   = anomaly.Aborted

	Initialize  = anomaly.Initialize
	Produce     = anomaly.Produce
	SendOffsets = anomaly.SendOffsets
	End         = anomaly.End

	Lost               = anomaly.Lost
	Duplicated         = anomaly.Duplicated
	Conflict           = anomaly.Conflict
	Reordered          = anomaly.Reordered
	Skipped            = anomaly.Skipped
	Phantom            = anomaly.Phantom
	CommitWentBack     = anomaly.CommitWentBack
	AbortedRead        = anomaly.AbortedRead
	PartialTransaction = anomaly.PartialTransaction
	WrongTable         = anomaly.WrongTable
	DeadEnd            = anomaly.DeadEnd
	ClientFailed       = anomaly.ClientFailed
	Altered            = anomaly.Altered
	WrongLookup        = anomaly.WrongLookup
)

const unknownOffset = anomaly.UnknownOffset
