package transaction

import "fmt"

// Code is a Kafka error code. It is 0 for success.
type Code int16

// The codes that a coordinator returns. Coordinator.CommitOffsets also passes on the codes
// of its group membership check.
const (
	None                      Code = 0
	CoordinatorLoadInProgress Code = 14
	// CoordinatorNotAvailable reports that a limit on all transactions together is reached, or
	// that storage has failed and the request may still take effect. It is safe to retry.
	CoordinatorNotAvailable Code = 15
	// NotCoordinator reports that several gateways are active, and that another one, the controller,
	// hosts the transactions. Add, Verify and Describe are forwarded to the controller instead, and
	// return CoordinatorNotAvailable if that fails.
	NotCoordinator Code = 16
	// UnknownMemberID rejects an offset commit if the gateway lost the group in a restart, and
	// the records may have been consumed before that; see OffsetsRequest.VolatileGroup.
	UnknownMemberID Code = 25
	// InvalidCommitOffsetSize reports that the store has no capacity for more committed
	// offsets. The built-in coordinator returns CoordinatorNotAvailable instead, which clients
	// retry.
	InvalidCommitOffsetSize Code = 28
	InvalidRequest          Code = 42
	// PolicyViolation reports that the request would exceed a limit of one transaction. Handlers
	// translate it into an error after which the client can abort.
	PolicyViolation           Code = 44
	InvalidTxnState           Code = 48
	InvalidProducerIDMapping  Code = 49
	InvalidTransactionTimeout Code = 50
	ConcurrentTransactions    Code = 51
	ProducerFenced            Code = 90
	TransactionalIDNotFound   Code = 105
	TransactionAbortable      Code = 120
)

var codeNames = map[Code]string{
	None:                      "NONE",
	CoordinatorLoadInProgress: "COORDINATOR_LOAD_IN_PROGRESS",
	CoordinatorNotAvailable:   "COORDINATOR_NOT_AVAILABLE",
	NotCoordinator:            "NOT_COORDINATOR",
	UnknownMemberID:           "UNKNOWN_MEMBER_ID",
	InvalidCommitOffsetSize:   "INVALID_COMMIT_OFFSET_SIZE",
	InvalidRequest:            "INVALID_REQUEST",
	PolicyViolation:           "POLICY_VIOLATION",
	InvalidTxnState:           "INVALID_TXN_STATE",
	InvalidProducerIDMapping:  "INVALID_PRODUCER_ID_MAPPING",
	InvalidTransactionTimeout: "INVALID_TRANSACTION_TIMEOUT",
	ConcurrentTransactions:    "CONCURRENT_TRANSACTIONS",
	ProducerFenced:            "PRODUCER_FENCED",
	TransactionalIDNotFound:   "TRANSACTIONAL_ID_NOT_FOUND",
	TransactionAbortable:      "TRANSACTION_ABORTABLE",
}

// String returns Kafka's name of the code.
func (c Code) String() string {
	if name, ok := codeNames[c]; ok {
		return name
	}
	return fmt.Sprintf("code %d", int16(c))
}
