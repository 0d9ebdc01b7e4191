// Package transaction defines the transaction coordinator, which implements InitProducerId,
// AddPartitionsToTxn, AddOffsetsToTxn, TxnOffsetCommit, EndTxn, DescribeTransactions,
// ListTransactions and transactional Produce requests.
//
// This package is for authors of handlers that take part in transactions.
//
// Requests and results are plain values. An error is a [Code], which handlers translate for
// old request versions. A coordinator copies any arguments that it retains, and callers must
// not modify its results. All methods are safe for concurrent use.
//
// A gateway whose backend cannot store transactions has a nil Coordinator.
//
// Its transaction APIs are then not advertised, and producers get TRANSACTIONAL_ID_AUTHORIZATION_FAILED. There
// is no __transaction_state topic: the state is stored with the gateway's other metadata.
//
// # Replacing it
//
// Implement [Coordinator], and pass it with fx.Decorate, or in a test with gatewaytest.Transactions. A wrapper
// of a handler must pass the request's context on. A group coordinator needs no changes for transactions:
// TxnOffsetCommit uses its CheckCommit.
package transaction
