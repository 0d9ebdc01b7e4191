package problem

import (
	"fmt"
	"strings"

	"github.com/iggykafka/gateway/core/backend"
)

// This file tells a replica why the start of its source's log has moved up. Retention and requests move the start on
// purpose, and the replica then deletes the same records. But the start also moves if the log's first files are lost,
// and then the replica has to keep its copy. The list of problems shows the difference.
//
// A start is unaudited while the backend has not yet found out which of the two has happened.

// AcceptLostStart ends the remedy for a log that has lost its first records.
const AcceptLostStart = "save a replica's copy of the records and give them up with topics accept-loss"

// lostStartNote begins the note of a LostStart.
const lostStartNote = "replicas delete their copies once the loss is accepted"

// IsLostStart reports whether the description of a loss, which is all that a client gets, is that of a LostStart.
func IsLostStart(description string) bool { return strings.Contains(description, lostStartNote) }

// LostStart returns the loss of a log's first offsets, from one up to another. The rest of the log is served.
func LostStart(from, to int64) backend.Loss {
	if from >= to {
		return backend.Loss{}
	}
	return backend.Loss{
		From: from, To: to, Unreadable: true,
		Note: fmt.Sprintf("%s, so save those first, by running consume TOPIC -p PARTITION -o :%d --json against a replica", lostStartNote, to),
	}
}

// StartAuditor is the capability of a backend that does not know at once why a log's start has moved.
type StartAuditor interface {
	// UnauditedStarts returns the partitions for which Outages may not report a lost start yet, although
	// clients can have seen it. That may be AllPartitions. It does no I/O.
	UnauditedStarts() []backend.Partition
}

// StartLister is the capability of a [Lister] to tell a replica which starts it must not follow.
type StartLister interface {
	// StartProblems returns the problems of this gateway of the kinds LostRecords and UnauditedStart. One
	// without partitions is about all. It does not wait for the storage.
	StartProblems() []Problem
}
