package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/util/oserr"
)

// Unreachable is the error for a failed connection to a cluster, with advice on how to fix it.
type Unreachable struct {
	Addresses []string
	Err       error
	Advice    string
}

// Error returns the problem and the advice in one line.
func (u *Unreachable) Error() string { return fmt.Sprintf("%s (%s)", u.What(), u.Advice) }

// What returns the problem without the advice.
func (u *Unreachable) What() string {
	what := "no Kafka broker responds at"
	if u.Advice != adviceNoBroker {
		what = "cannot connect to"
	}
	return fmt.Sprintf("%s %s: %v", what, strings.Join(u.Addresses, ", "), u.Err)
}

// Unwrap returns the cause.
func (u *Unreachable) Unwrap() error { return u.Err }

// errClosed means that the server accepted the connection and then closed it.
var errClosed = errors.New("the connection was closed without a response")

const (
	// adviceAuthUnavailable is for a connection that was closed during SASL although the client's
	// settings match the listener.
	adviceAuthUnavailable = "the Iggy server or JWKS endpoint that checks credentials may be unreachable; see the gateway's audit log"
	adviceNoBroker        = "start the gateway, or name another address with --bootstrap; if it is running, see its log"
	// adviceLimits is for a connection that was reset. The gateway resets connections that exceed one
	// of its limits.
	adviceLimits = "a limit may have closed the connection: max_connections, max_connections_per_address or quotas.connection_creation_rate; " +
		"the gateway's metric kafka_gateway_connections_refused_total says which"
)

// unreachable returns the cause of a failed connection, with advice.
func unreachable(addresses []string, err error, attempt *connectionAttempt) *Unreachable {
	var op *net.OpError // a TLS alert has no exported type: it is an OpError with the Op "remote error"
	tlsAlert := errors.As(err, &op) && op.Op == "remote error"
	if err = simplifyError(err); errors.Is(err, context.DeadlineExceeded) {
		err = errors.New("no response in time")
	}
	return &Unreachable{addresses, err, advice(err, tlsAlert, attempt)}
}

// advice returns the most likely remedy for a connection error. tlsAlert reports that the server sent
// a TLS alert. attempt holds the TLS and SASL settings that were used.
func advice(err error, tlsAlert bool, attempt *connectionAttempt) string {
	mismatch, wrongHost := errors.AsType[x509.HostnameError](err)
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return "pass the CA that signed the server's certificate with --ca"
	case wrongHost && len(mismatch.Certificate.DNSNames)+len(mismatch.Certificate.IPAddresses) == 0:
		return "the server's certificate names no host in a subjectAltName, and its Common Name does not count; reissue it with one, " +
			"or turn the check of the name off with an empty ssl.endpoint.identification.algorithm in --command-config"
	case wrongHost:
		return "use a host name in --bootstrap that is in the server's certificate"
	case errors.As(err, new(x509.CertificateInvalidError)):
		return "the server's certificate must be replaced"
	case tlsAlert:
		return "the server may require a client certificate from a CA that it trusts: --cert and --key"
	case errors.Is(err, kerr.SaslAuthenticationFailed) && attempt.loginHint != "":
		return attempt.loginHint + ", and if that does not help, see the gateway's audit log"
	case errors.Is(err, kerr.SaslAuthenticationFailed) && attempt.TokenFile != "":
		return "the token was rejected; the gateway's audit log has the reason"
	case errors.Is(err, kerr.SaslAuthenticationFailed):
		return "the user name or password is wrong, or the user has no credential for this --mechanism; the gateway's audit log has the reason"
	case errors.Is(err, kerr.UnsupportedSaslMechanism):
		return mechanismAdvice(nil)
	case errors.Is(err, kerr.IllegalSaslState):
		return "the listener does not use SASL: omit the credentials, or name another listener in --bootstrap"
	case oserr.Is(err, syscall.ECONNRESET), oserr.Is(err, syscall.EPIPE):
		return adviceLimits
	case errors.Is(err, errClosed):
		return attempt.closedAdvice()
	}
	return adviceNoBroker
}

// closedAdvice returns the advice for a connection that the server closed without a response.
func (a *connectionAttempt) closedAdvice() string {
	// The field login holds the SASL mechanism. usedTLS is set if the server began a TLS handshake.
	encrypts, usesSASL := a.tls != nil, a.connectionSettings.login != nil
	switch {
	case encrypts && !a.usedTLS.Load():
		return "the listener may not use TLS: omit --tls, --ca and --cert"
	case encrypts && !usesSASL:
		return "the listener may require SASL: --user and --password-file"
	case encrypts:
		return adviceAuthUnavailable
	case usesSASL:
		return "the listener may require TLS, with --tls or --ca; if it does not, " + adviceAuthUnavailable
	}
	return "the listener may require TLS, with --tls or --ca, or SASL, with --user and --password-file"
}

// mechanismAdvice returns the advice for a SASL mechanism that the listener does not support.
// mechanisms are the supported ones, if they are known.
func mechanismAdvice(mechanisms []string) string {
	if len(mechanisms) == 0 {
		return "the listener offers other SASL mechanisms: --mechanism, --token-file"
	}
	var flags []string
	if slices.ContainsFunc(mechanisms, func(m string) bool { return m != mechanismOAuth }) {
		flags = append(flags, "--mechanism, with --user and --password-file")
	}
	if slices.Contains(mechanisms, mechanismOAuth) {
		flags = append(flags, "--token-file for "+mechanismOAuth)
	}
	return fmt.Sprintf("the listener offers %s: %s", strings.Join(mechanisms, ", "), strings.Join(flags, "; "))
}

// supportedMechanisms gets a listener's SASL mechanisms from a handshake, without authenticating.
// It returns nil if that fails.
func (a *connectionAttempt) supportedMechanisms(ctx context.Context, addresses []string) []string {
	if a.connectionSettings.login == nil {
		return nil
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ClientID(clientID), kgo.Dialer(a.dial))
	if err != nil {
		return nil
	}
	defer client.Close()
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Mechanism = a.connectionSettings.login.Name()
	for _, broker := range client.SeedBrokers() {
		if response, err := broker.Request(ctx, handshake); err == nil {
			return response.(*kmsg.SASLHandshakeResponse).SupportedMechanisms
		}
	}
	return nil
}
