// Package txnapi holds what the handlers of the transaction APIs have in common.
package txnapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
)

// IDCheck declares the check that [Allowed] makes.
var IDCheck = handler.Check{
	Operation: kmsg.ACLOperationWrite, Resource: kmsg.ACLResourceTypeTransactionalId, Of: "the transactional id",
	Code: kerr.TransactionalIDAuthorizationFailed.Code,
}

// Allowed reports whether the caller may use a transactional ID. Without a coordinator
// nobody may: TRANSACTIONAL_ID_AUTHORIZATION_FAILED is the only error that makes every
// client give up at once.
func Allowed(ctx context.Context, call handler.Call, txns transaction.Coordinator, id string) bool {
	return call.Allowed(ctx, kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, id) && txns != nil
}

// LegacyAbortable is GROUP_AUTHORIZATION_FAILED. It is the only error of AddOffsetsToTxn and
// TxnOffsetCommit after which every client can abort and continue, so it stands in for the
// abortable errors that a request version does not know. The coordinator logs the real cause.
const LegacyAbortable int16 = 30

// Errors says which of the newer error codes a request version knows.
type Errors struct {
	// ProducerFenced was added by KIP-588. It replaces INVALID_PRODUCER_EPOCH.
	ProducerFenced bool
	// TransactionAbortable was added by KIP-890. It replaces INVALID_TXN_STATE.
	TransactionAbortable bool
}

// Code returns the error code that the client understands.
func (known Errors) Code(code transaction.Code) int16 {
	switch {
	case code == transaction.ProducerFenced && !known.ProducerFenced:
		return kerr.InvalidProducerEpoch.Code
	case code == transaction.TransactionAbortable && !known.TransactionAbortable:
		return kerr.InvalidTxnState.Code
	}
	return int16(code)
}

// AddCode is Code for the requests that add partitions, a group or offsets to a transaction.
// There, POLICY_VIOLATION is fatal to Java or franz-go, so it becomes an abortable error.
func (known Errors) AddCode(code transaction.Code) int16 {
	switch {
	case code != transaction.PolicyViolation:
		return known.Code(code)
	case known.TransactionAbortable:
		return kerr.TransactionAbortable.Code
	}
	return LegacyAbortable
}
