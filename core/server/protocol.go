package server

import (
	"context"
	"net"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/security"
)

// Protocol is a listener's security protocol, selected by its protocol key:
// "PLAINTEXT", "SASL_SSL".
type Protocol struct {
	Name string
	// Login requires clients to authenticate with SASL first.
	Login bool
	// Open creates one listener's transport, once, at startup. Its error has one line
	// per invalid key, with the key's full name, which for a listener's keys starts
	// with its Section. A nil Open means plaintext.
	Open func(NamedListener) (Transport, error)
}

// Transport secures the connections of one listener. It passes
// securitytest.Transports.
type Transport interface {
	// Secure performs the handshake. It returns the secured connection, whose Close
	// also closes nc, and the client's principal, which is security.Anonymous unless
	// the handshake authenticated it. It gives up when ctx ends. After an error, the
	// caller closes nc. The server manages deadlines on nc, and can extend one
	// without failing the returned connection's reads and writes.
	Secure(ctx context.Context, nc net.Conn) (net.Conn, security.Principal, error)
	// Close stops the transport's background work, such as watching files.
	Close() error
}

// Logins creates SASL sessions. Package core/sasl implements it.
type Logins interface {
	// Session starts authentication on a listener that offers mechanisms; an empty
	// list means all configured ones. who is the client as identified by its
	// connection.
	Session(who security.Requester, mechanisms []string) dispatch.Session
	// Check validates a listener's mechanisms. It fails if one is not configured,
	// or if the list is empty and none is configured.
	Check(mechanisms []string) error
	// Offered returns the mechanisms that a listener with this list offers, in the
	// order that clients see. An empty list means all configured ones.
	Offered(mechanisms []string) []string
	// MaxToken is the maximum size of a client's token, in bytes. Before
	// authentication, it also limits requests, excluding the header.
	MaxToken() int
}
