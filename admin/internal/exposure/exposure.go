// Package exposure decides whether the admin listener may show records and make changes without a login.
package exposure

import (
	"cmp"
	"fmt"
	"net"

	"github.com/iggykafka/gateway/core/server"
)

// Facts describes who can reach the admin listener, and how the Kafka listeners are protected.
type Facts struct {
	BasicAuth bool
	Dev       bool // development mode, in which the admin listener checks every Host on any interface
	// Address returns the admin listener's address. It is nil if there is no such listener.
	Address    func() net.Addr
	Authorizer bool
	Listeners  []server.NamedListener
	// ClientAuth is tls.client_auth, or empty if the protocol SSL is not the gateway's own.
	ClientAuth string
}

// NeedsLogin returns why the admin listener lacks a login that it needs. Whatever is unknown counts as a reason.
func (f Facts) NeedsLogin() (reasons []string) {
	if f.BasicAuth {
		return nil
	}
	if !f.Dev && !f.onLoopback() {
		reasons = append(reasons, "The admin listener is not bound to a loopback address.")
	}
	return append(reasons, f.protections()...)
}

// BypassesKafkaSecurity reports whether other machines could see, without a login, what the Kafka listeners protect.
func (f Facts) BypassesKafkaSecurity() bool {
	return f.Address != nil && !f.BasicAuth && !f.onLoopback() && len(f.protections()) > 0
}

// protections describes what restricts Kafka clients.
func (f Facts) protections() (reasons []string) {
	if f.Authorizer {
		reasons = append(reasons, "The gateway has an authorizer.")
	}
	if len(f.Listeners) == 0 {
		reasons = append(reasons, "The configuration of the Kafka listeners is unknown.")
	}
	for _, l := range f.Listeners {
		ownSSL := l.Protocol == "SSL" && f.ClientAuth != ""
		switch {
		case l.Protocol == server.Plaintext, ownSSL && cmp.Or(l.ClientAuth, f.ClientAuth) == "none":
		case ownSSL:
			reasons = append(reasons, fmt.Sprintf("Listener %s asks for client certificates.", l.Name))
		default: // SASL, or a plugin's protocol
			reasons = append(reasons, fmt.Sprintf("Listener %s can authenticate clients (%s).", l.Name, l.Protocol))
		}
	}
	return reasons
}

// onLoopback checks the bound address, as the listener's Host header check does.
func (f Facts) onLoopback() bool {
	if f.Address == nil {
		return false
	}
	addr, ok := f.Address().(*net.TCPAddr)
	return ok && addr.IP.IsLoopback()
}
