// Package security defines the interfaces between the gateway and the components that authenticate, authorize
// and throttle its clients.
//
// # What a plugin needs
//
//   - A handler or a filter finds its caller's [Principal] in handler.Call, and checks a permission with that
//     type's Allowed method. It does not call an authorizer itself.
//   - To decide who may do what, implement [Authorizer], and register it with
//     [github.com/iggykafka/gateway/security/authorizer].
//   - To throttle clients, implement [Quotas], and register it with
//     [github.com/iggykafka/gateway/security/quotas].
//   - To add a way to authenticate, see [github.com/iggykafka/gateway/core/sasl].
//   - To refuse a change with a Kafka error code and a message, return a [*Refusal].
//
// [github.com/iggykafka/gateway/security/securitytest] has conformance tests for such implementations, and the
// packages beside it have the built-in ones. Operations, resource types, permissions and patterns use the
// types of franz-go's kmsg package, such as kmsg.ACLOperation, whose values are those of the Kafka protocol.
//
// # The rest of the package
//
// [ACLs], [ScramCredentials] and [QuotaList] are what the admin APIs read and change, and [Audit] is the audit
// log. [CPULimiter], [ThrottledAddresses] and [Queue] keep unauthenticated clients from using up the CPU. The
// server applies those three, so a plugin does not need them.
package security

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrUnavailable marks an authentication error that leaves it unknown whether the credentials are
// valid, for example because the check timed out.
var ErrUnavailable = errors.New("credentials could not be verified")

// UserType is the principal type of users, the only type that Kafka itself defines.
const UserType = "User"

// Principal is the identity of a client, such as "User:alice".
type Principal struct{ Type, Name string }

// Anonymous is the principal of an unauthenticated client, such as any client of a PLAINTEXT
// listener, or a client of an SSL listener that presents no certificate.
var Anonymous = User("ANONYMOUS")

// User returns the principal of a user name.
func User(name string) Principal { return Principal{UserType, name} }

// String returns "Type:name", as ACLs and logs write it.
func (p Principal) String() string { return p.Type + ":" + p.Name }

// ParsePrincipal parses "Type:name". The name may contain colons.
func ParsePrincipal(s string) (Principal, error) {
	kind, name, found := strings.Cut(s, ":")
	if !found || kind == "" || name == "" {
		return Principal{}, fmt.Errorf("%q is not a valid principal: write User:name", s)
	}
	return Principal{kind, name}, nil
}

// Requester identifies the client that sent a request.
type Requester struct {
	Principal Principal
	// Host is the client's IP address as ACLs write it, such as "10.0.0.7": without the leading
	// slash that Kafka shows elsewhere.
	Host string
	// Listener is the name of the listener that received the request.
	Listener string
	// ClientID is the client ID from the request header. It is not validated, so it can have any
	// length and content.
	ClientID string
}

// Resource is the object of an operation, such as a topic or a group. The cluster resource has the
// name ClusterName.
type Resource struct {
	Type kmsg.ACLResourceType
	Name string
}

// ClusterName is the name of the only resource of type cluster.
const ClusterName = "kafka-cluster"

// Cluster is the cluster as a resource.
var Cluster = Resource{kmsg.ACLResourceTypeCluster, ClusterName}

// Authorizer decides what principals may do. It is called several times for most requests, from
// many goroutines at once, so it should answer from memory wherever it can. If it cannot determine
// the answer, it must deny access. Every implementation must pass securitytest.Authorizers.
type Authorizer interface {
	// Authorize reports whether who may do op on the resource.
	Authorize(ctx context.Context, who Requester, op kmsg.ACLOperation, on Resource) bool
	// AuthorizeAny reports whether who may do op on at least one resource of the given type,
	// whether or not that resource exists (KIP-679).
	AuthorizeAny(ctx context.Context, who Requester, op kmsg.ACLOperation, on kmsg.ACLResourceType) bool
}

// Audit records failed authentications, denied operations, changes and rejected connections.
// It writes one line per event, limits the rate of each kind of line, and never logs secrets. Its
// methods must not block or retain their arguments.
type Audit interface {
	// LoginRefused records a failed authentication. why is for the operator, and may contain more
	// detail than the client received. If why matches ErrUnavailable, the credentials were not
	// rejected but could not be checked. mechanism is a SASL mechanism that the listener offers, or
	// "unknown".
	LoginRefused(who Requester, mechanism, user string, why error)
	// Denied records an operation that an authorizer denied. key is the API key of the request.
	Denied(who Requester, key kmsg.Key, op kmsg.ACLOperation, on Resource)
	// Changed records an administrative change that was requested through the API with the given key.
	Changed(who Requester, key kmsg.Key, change Change)
	// ConnectionRefused records a connection that the gateway closed before the client had
	// authenticated or, without SASL, sent its first request. Causes include a failed TLS
	// handshake, a connection limit, and a request that is not allowed before authentication. It is
	// not called for clients that disconnect by themselves. who.ClientID is empty if no request has
	// supplied one.
	ConnectionRefused(who Requester, why error)
}
