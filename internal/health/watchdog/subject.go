package watchdog

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/health/watchdog/alarm"
)

// operation is a method of the backend, or something that clients do.
type operation uint8

const (
	opAppend operation = iota + 1
	opGuardAppend
	opWriteMarkers
	opCommitOffsets
	opChangeEntries
	opNewProducerID
	opTopics
	opRead
	opAvailable
	opBounds
	opStable

	opProduce
	opFetch
	opListOffsets
	opGroups
	opTransactions
	opOtherRequests
	opConnect

	operationCount
)

var operations = [operationCount]struct {
	activity string // its name in a message
	kind     problem.Kind
	probing  alarm.Probing
}{
	opAppend:        {"writes", problem.FailingWrites, alarm.DryRun},
	opGuardAppend:   {"transactional writes", problem.FailingWrites, alarm.DryRun},
	opWriteMarkers:  {"writes of transaction markers", problem.FailingWrites, alarm.DryRun},
	opCommitOffsets: {"offset commits", problem.FailingWrites, alarm.DryRun},
	opChangeEntries: {"writes of metadata", problem.FailingWrites, alarm.DryRun},
	opNewProducerID: {"requests for producer IDs", problem.FailingWrites, alarm.Repeat},
	opTopics:        {"lookups of topics", problem.FailingReads, alarm.Repeat},
	opRead:          {"reads", problem.FailingReads, alarm.Repeat},
	opAvailable:     {"reads", problem.FailingReads, alarm.Repeat},
	opBounds:        {"lookups of offsets", problem.FailingReads, alarm.Repeat},
	opStable:        {"lookups of offsets", problem.FailingReads, alarm.Repeat},

	opProduce:       {"writes", problem.FailingWrites, alarm.Passive},
	opFetch:         {"reads", problem.FailingReads, alarm.Passive},
	opListOffsets:   {"lookups of offsets", problem.FailingReads, alarm.Passive},
	opGroups:        {"group requests", problem.FailingRequests, alarm.Passive},
	opTransactions:  {"transaction requests", problem.FailingRequests, alarm.Passive},
	opOtherRequests: {"metadata or admin requests", problem.FailingRequests, alarm.Passive},
	opConnect:       {"connections", problem.RefusedConnections, alarm.Passive},
}

// ofClients reports whether the operation is seen in responses or connections.
func (o operation) ofClients() bool { return operations[o].probing == alarm.Passive }

// wholeGateway is the partition of a subject that has none.
var wholeGateway backend.Partition

// subject is what can fail. Clients cannot invent subjects, so their number is bounded.
type subject struct {
	op        operation
	partition backend.Partition
	listener  string // of opConnect
}

// call is one attempt at an operation, with the arguments that its probe needs.
type call struct {
	subject
	began alarm.Ticks
	// client is a hash of who has sent a request, or 0 if that is unknown.
	client   uint64
	offset   int64
	maxBytes int
	name     string           // of a group, or of a kind of entries
	batches  []backend.Append // of an append in flight, which may have several partitions
}

// retries reports whether c is another attempt at the failed call, so that its success ends the alarm. Other successes
// prove little. A consumer at another offset may succeed while one is stuck, and a producer whose schema a plugin has
// cached may succeed while others fail.
func (c *call) retries(failed *call) bool {
	return c.offset == failed.offset && c.client == failed.client
}
