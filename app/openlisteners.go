package app

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/server"
)

// checkOpenListeners reports each listener that other machines could use without credentials only because a key was
// left out, although the operator has begun to set up authentication. It is not a part of loading, because commands such
// as "storage backup" open no listener.
func (l loaded) checkOpenListeners(environ []string) error {
	kafka := readKafkaSecurity(environ)
	var errs []error
	for _, listener := range l.Server.All() {
		switch {
		case isLoopback(listener.Listen):
		case l.statesProtocol(listener):
			errs = append(errs, l.checkClientAuth(listener))
		case !kafka.callsPlaintext(listener.Listen):
			errs = append(errs, l.checkOmittedProtocol(listener, kafka))
		}
	}
	return errors.Join(errs...)
}

// checkOmittedProtocol reports a listener without a protocol, if any setting is meant for authentication.
func (l loaded) checkOmittedProtocol(listener server.NamedListener, kafka kafkaSecurity) error {
	reason, secure := "authentication is configured", "SASL_SSL"
	if l.TLS.Certificate == "" { // SASL_SSL would not start
		secure = server.SASLPlaintext
	}
	switch changed := l.changedSASLKey(); {
	case l.SASL.Users.UsersFile != "", l.SASL.OAuthBearer.JWKS != "", slices.ContainsFunc(l.Server.All(), l.authenticatesClients):
	case l.hasUnusedClientCA(listener):
		reason, secure = "client_ca is set", "SSL"
	case kafka.asksForLogin != "":
		reason = kafka.asksForLogin + ", which the gateway ignores, asks for authentication"
	case changed != "":
		reason = changed + " is set"
	default:
		return nil
	}
	return fmt.Errorf(`%[1]s: is not set, so clients of %[2]s need no password, although %[3]s; `+
		`set "%[1]s: %[4]s", or "%[1]s: PLAINTEXT" to leave that listener open`, listener.Section+"protocol", listener.Listen, reason, secure)
}

// changedSASLKey returns the first key of the section sasl that differs from its default, or "".
func (l loaded) changedSASLKey() string {
	defaults := defaultValues()
	for _, k := range l.keyTree().Keys() {
		if strings.HasPrefix(k.Name, "sasl.") && k.String() != defaults[k.Name] {
			return k.Name
		}
	}
	return ""
}

// checkClientAuth reports an SSL listener that has a CA for clients, but no client_auth.
func (l loaded) checkClientAuth(listener server.NamedListener) error {
	_, stated := l.origin["tls.client_auth"]
	if listener.Protocol != "SSL" || stated || listener.ClientAuth != "" || !l.hasUnusedClientCA(listener) {
		return nil
	}
	key := "tls.client_auth"
	if listener.Section != "" {
		key = listener.Section + "client_auth"
	}
	return fmt.Errorf(`%[1]s: is not set, so clients of %[2]s need no certificate, although client_ca is set; `+
		`set "%[1]s: required", or "%[1]s: none" to leave that listener open`, key, listener.Listen)
}

// hasUnusedClientCA reports whether a listener that requests no certificates has a CA for them. The CA of the section
// tls counts only if no other listener requests certificates.
func (l loaded) hasUnusedClientCA(listener server.NamedListener) bool {
	requests := func(n server.NamedListener) bool { return encrypted(n) && l.requestsCertificates(n) }
	return listener.ClientCA != "" || l.TLS.ClientCA != "" && !slices.ContainsFunc(l.Server.All(), requests)
}

// statesProtocol reports whether the operator has chosen a listener's protocol. An empty value is no choice, because
// Compose and templates turn an undefined variable into one.
func (l loaded) statesProtocol(listener server.NamedListener) bool {
	written := l.Server.Protocol
	if listener.Section != "" {
		written = l.Server.Listeners[listener.Name].Protocol
	}
	_, set := l.origin[listener.Section+"protocol"]
	return set && written != ""
}
