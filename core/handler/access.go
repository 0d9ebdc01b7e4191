package handler

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// Listener describes an endpoint that clients connect to.
type Listener struct {
	// Name is the listener's name in the configuration.
	Name string
	// Protocol is the listener's security protocol, such as "PLAINTEXT" or "SASL_SSL".
	Protocol string
	// Host and Port are the address that is advertised to the listener's clients.
	Host string
	Port int32
	// Internal marks a request that the gateway makes itself, as a replica. Neither the authorizer
	// nor quotas apply to it. No client can reach such a listener.
	Internal bool
}

// Access authorizes the operations of one caller.
type Access interface {
	// Authorize reports whether the caller may perform op on the resource. A denial is
	// audited unless quiet is true.
	Authorize(ctx context.Context, op kmsg.ACLOperation, on security.Resource, quiet bool) bool
	// AuthorizeAny reports whether the caller may perform op on at least one resource of
	// the given type.
	AuthorizeAny(ctx context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool
}

// Login is the SASL authentication session of one connection (KIP-43, KIP-152, KIP-368).
type Login interface {
	// Versions records that an ApiVersions request has succeeded. Only one may succeed
	// before the client authenticates.
	Versions()
	// Handshake handles a SaslHandshake request. It returns the listener's mechanisms and a
	// Kafka error code. After version 0, the client sends raw SASL tokens. After version 1,
	// it sends them in SaslAuthenticate requests.
	Handshake(version int16, mechanism string) (mechanisms []string, code int16)
	// Authenticate processes one SASL token from the client.
	Authenticate(ctx context.Context, token []byte) Authenticated
}

// Authenticated is the result of processing one SASL token.
type Authenticated struct {
	Code    int16
	Message string // error message for the client, if Code is not 0
	Token   []byte // the server's token; never nil if Code is 0
	// Lifetime is how long the session is valid once authentication is complete. Zero means
	// that it does not expire.
	Lifetime int64 // milliseconds
	// Err, if not nil, closes the connection without a response. It is set if the token was
	// not part of an authentication exchange, or if the credentials could not be verified.
	// The latter must not look to the client like invalid credentials.
	Err error
}

// Check declares an authorization check that a handler makes. Together, the declared checks
// document the permissions that each API requires. A handler that makes an undeclared check
// fails handlertest.Scenarios.
type Check struct {
	Operation kmsg.ACLOperation
	Resource  kmsg.ACLResourceType
	// Of describes the resources that are checked, such as "each topic" or "the group". It
	// is empty for the cluster.
	Of string
	// Code is the Kafka error code for a denial. It is 0 if denied resources are omitted
	// from the response instead.
	Code int16
	// When describes the condition under which the check is made, such as "by replicas". It is empty if the check is
	// always made.
	When string
	// Any is true for a check that is made with [Call.AllowedAny].
	Any bool
}

// Allowed reports whether the caller may perform op on a resource. A denial is audited, so
// use Allowed only if the denial will be reported to the client. Otherwise, use
// [Call.AllowedUnaudited].
func (c Call) Allowed(ctx context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType, name string) bool {
	return c.Access == nil || c.Access.Authorize(ctx, op, security.Resource{Type: on, Name: name}, false)
}

// AllowedCluster is like [Call.Allowed] for the cluster resource.
func (c Call) AllowedCluster(ctx context.Context, op kmsg.ACLOperation) bool {
	return c.Access == nil || c.Access.Authorize(ctx, op, security.Cluster, false)
}

// AllowedUnaudited is like [Call.Allowed], but does not audit a denial. Use it for resources that are
// silently omitted from a response, and for the first of two alternative checks.
func (c Call) AllowedUnaudited(ctx context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType, name string) bool {
	return c.Access == nil || c.Access.Authorize(ctx, op, security.Resource{Type: on, Name: name}, true)
}

// AllowedClusterUnaudited is like [Call.AllowedUnaudited] for the cluster resource.
func (c Call) AllowedClusterUnaudited(ctx context.Context, op kmsg.ACLOperation) bool {
	return c.Access == nil || c.Access.Authorize(ctx, op, security.Cluster, true)
}

// AllowedAny reports whether the caller may perform op on at least one resource of the
// given type. A denial is audited.
func (c Call) AllowedAny(ctx context.Context, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool {
	return c.Access == nil || c.Access.AuthorizeAny(ctx, op, on)
}

// OmittedOperations is the value of a response's authorized operations field if the client
// did not request them (KIP-430).
const OmittedOperations = -1 << 31

// operations lists the operations that apply to each resource type, in Kafka's order.
var operations = map[kmsg.ACLResourceType][]kmsg.ACLOperation{
	kmsg.ACLResourceTypeTopic: {
		kmsg.ACLOperationRead, kmsg.ACLOperationWrite, kmsg.ACLOperationCreate, kmsg.ACLOperationDelete, kmsg.ACLOperationAlter,
		kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
	},
	kmsg.ACLResourceTypeGroup: {
		kmsg.ACLOperationRead, kmsg.ACLOperationDelete, kmsg.ACLOperationDescribe,
		kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs,
	},
	kmsg.ACLResourceTypeCluster: {
		kmsg.ACLOperationCreate, kmsg.ACLOperationAlter, kmsg.ACLOperationDescribe, kmsg.ACLOperationClusterAction,
		kmsg.ACLOperationDescribeConfigs, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationIdempotentWrite,
	},
}

// Operations returns the operations that the caller may perform on a resource, as the bit
// set of KIP-430: bit n is set if the operation with code n is allowed. Denials are not
// audited.
func (c Call) Operations(ctx context.Context, on kmsg.ACLResourceType, name string) int32 {
	var set int32
	for _, op := range operations[on] {
		if c.AllowedUnaudited(ctx, op, on, name) {
			set |= 1 << op
		}
	}
	return set
}
