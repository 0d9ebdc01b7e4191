// Package findcoordinator answers FindCoordinator (key 10), versions 0 to 6:
// which node coordinates a group or a transactional ID. That is always the controller.
//
// KIP-98 (v1) adds the type of the key and an error text, KIP-699 (v4) several
// keys in one request with a code each. Share partitions (type 2, KIP-932, v6) have a
// coordinator only among several gateways. Other types are refused with INVALID_REQUEST.
package findcoordinator

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/internal/common/topology"
	"github.com/iggykafka/gateway/internal/common/txnapi"
)

// several is the first version that names a list of keys (KIP-699).
const several = 4

// shareGroups is the first version in which Kafka knows share groups (KIP-932).
const shareGroups = 6

// The types of keys.
const (
	typeGroup       = 0
	typeTransaction = 1
	typeShare       = 2
)

// Params are the dependencies of the handler. Later releases may add fields.
type Params struct {
	Node *settings.Node
	// Transactions may be nil. The handler then refuses transactional IDs.
	Transactions transaction.Coordinator
	// Gateways is the capability of the backend. It is nil if the gateway is the only one.
	Gateways backend.Gateways
}

// NewHandler returns the handler. A body that does not decode closes the connection: from
// v4 on codes are per key.
func NewHandler(p Params) handler.Handler { return newHandler(p, txnapi.None) }

func newHandler(p Params, fallback txnapi.Fallback) handler.Handler {
	return handler.New(0, 6, guard.Of(new(kmsg.FindCoordinatorRequest)), handler.CloseConnection, finder{p.Node, p.Gateways, p.Transactions != nil, fallback}.find, handler.Authorizes(
		handler.Check{
			Operation: kmsg.ACLOperationDescribe, Resource: kmsg.ACLResourceTypeGroup, Of: "each key",
			Code: kerr.GroupAuthorizationFailed.Code, When: "the keys are groups",
		},
		handler.Check{
			Operation: kmsg.ACLOperationDescribe, Resource: kmsg.ACLResourceTypeTransactionalId, Of: "each key",
			Code: kerr.TransactionalIDAuthorizationFailed.Code, When: "the keys are transactional ids",
		},
		handler.Check{
			Operation: kmsg.ACLOperationClusterAction, Resource: kmsg.ACLResourceTypeCluster,
			Code: kerr.ClusterAuthorizationFailed.Code, When: "v6: the keys are partitions of share groups",
		},
	))
}

type finder struct {
	node         *settings.Node
	gateways     backend.Gateways
	transactions bool
	fallback     txnapi.Fallback
}

func (f finder) find(ctx context.Context, call handler.Call, req *kmsg.FindCoordinatorRequest) (*kmsg.FindCoordinatorResponse, error) {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	gateway := f.fallback(ctx)
	f.transactions = f.transactions || gateway.Coordinator != nil
	if f.gateways == nil {
		f.gateways = topology.GatewaysOf(gateway.Topics)
	}
	answer := f.answer(call.Listener, req.Version, req.CoordinatorType)
	all := denialOfAll(ctx, call, req)
	if req.Version < several {
		if denied := cmp.Or(all, denial(ctx, call, req.CoordinatorType, req.CoordinatorKey)); !denied.OK() {
			answer = refusal(denied)
		} else if answer.ErrorCode == 0 {
			answer.ErrorMessage = new("NONE") // as Kafka
		}
		resp.ErrorCode, resp.ErrorMessage = answer.ErrorCode, answer.ErrorMessage
		resp.NodeID, resp.Host, resp.Port = answer.NodeID, answer.Host, answer.Port
		return resp, nil
	}
	// A key of one byte gets the whole address and text back.
	each := entryMemory + int64(len(answer.Host)+len(*answer.ErrorMessage))
	if err := call.Reserve(ctx, each*int64(len(req.CoordinatorKeys))); err != nil {
		return nil, err
	}
	resp.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, len(req.CoordinatorKeys))
	for i, key := range req.CoordinatorKeys {
		entry := &resp.Coordinators[i]
		*entry = answer
		if denied := cmp.Or(all, denial(ctx, call, req.CoordinatorType, key)); !denied.OK() {
			if req.CoordinatorType != typeShare { // Kafka has words for that one alone
				denied.Message = new(string)
			}
			*entry = refusal(denied)
		}
		entry.Key = key
	}
	return resp, nil
}

var transactionDenied = topicadmin.Refuse(kerr.TransactionalIDAuthorizationFailed, "Transactional Id authorization failed.")

// denial is the refusal of a key, if the caller may not look for it.
func denial(ctx context.Context, call handler.Call, kind int8, key string) topicadmin.Fault {
	switch {
	case kind == typeGroup && !call.Allowed(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, key):
		return topicadmin.GroupDenied
	case kind == typeTransaction && !call.Allowed(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeTransactionalId, key):
		return transactionDenied
	}
	return topicadmin.Fault{}
}

// denialOfAll is the refusal of every key of a request, if there is one.
func denialOfAll(ctx context.Context, call handler.Call, req *kmsg.FindCoordinatorRequest) topicadmin.Fault {
	share := req.CoordinatorType == typeShare && req.Version >= shareGroups
	if share && !call.AllowedCluster(ctx, kmsg.ACLOperationClusterAction) {
		return topicadmin.ClusterDenied
	}
	return topicadmin.Fault{}
}

// entryMemory is what an entry of the answer takes beside its strings, decoded
// and on the wire, in bytes.
const entryMemory = 128

// answer is the entry for any key of a type.
func (f finder) answer(at handler.Listener, version int16, keyType int8) kmsg.FindCoordinatorResponseCoordinator {
	switch {
	case keyType == typeTransaction && !f.transactions:
		// Of all codes this alone makes every stock client give up at once;
		// after others some ask again until the caller's timeout.
		return refusal(topicadmin.Refuse(kerr.TransactionalIDAuthorizationFailed, "Transactions are not supported."))
	case keyType == typeGroup, keyType == typeTransaction, keyType == typeShare && version >= shareGroups && f.gateways != nil:
	default:
		return refusal(topicadmin.Refuse(kerr.InvalidRequest, "Only consumer groups and transactional IDs (key types 0 and 1) have a coordinator here."))
	}
	c := topology.Snapshot(f.gateways, f.node.ID, at)
	b, reachable := c.Broker(c.Controller)
	if !reachable {
		return refusal(topicadmin.Refuse(kerr.CoordinatorNotAvailable, "The coordinator is not available."))
	}
	return kmsg.FindCoordinatorResponseCoordinator{NodeID: b.ID, Host: b.Host, Port: b.Port, ErrorMessage: new(string)}
}

func refusal(f topicadmin.Fault) kmsg.FindCoordinatorResponseCoordinator {
	return kmsg.FindCoordinatorResponseCoordinator{NodeID: -1, Port: -1, ErrorCode: f.Code, ErrorMessage: f.Message}
}
