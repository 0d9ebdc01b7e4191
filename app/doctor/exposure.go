package doctor

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Listener is the configuration of one listener.
type Listener struct {
	Key    string // the configuration key of its address, such as "listeners.external.listen"
	Listen string
	// Advertise is the host or host:port that is advertised to clients. If empty, Listen is used.
	Advertise string
	Protocol  string // such as "SASL_SSL"
	// Plain is set if the listener offers a SASL mechanism that reveals the password or token to an
	// eavesdropper.
	Plain bool
	// Certificate is the certificate's file, and Expires its expiry time. ClientCA is the file with
	// the CAs for client certificates, or "" if none are requested. Err is set if the TLS settings
	// could not be loaded.
	Certificate string
	Expires     time.Time
	ClientCA    string
	Authorities []Authority // the CAs in ClientCA, ordered by expiry, earliest first
	Err         error
	// ExpiredIssuer is a warning about an expired issuer certificate in the listener's chain, or "".
	// That is not a failure, because clients may be able to verify the chain without that issuer.
	ExpiredIssuer string
}

// Authority is a CA for client certificates. Ends is its expiry time.
type Authority struct {
	Subject string
	Ends    time.Time
}

// Encrypted reports whether the listener uses TLS.
func (l Listener) Encrypted() bool { return strings.HasSuffix(l.Protocol, "SSL") }

// usesSASL reports whether clients must authenticate with SASL.
func (l Listener) usesSASL() bool { return strings.HasPrefix(l.Protocol, "SASL") }

// canAuthenticate reports whether the listener uses SASL, client certificates or a plugin's
// protocol. The console, the web interface on the admin listener, applies the same rule when it
// decides whether to show sensitive pages.
func (l Listener) canAuthenticate() bool {
	return l.ClientCA != "" || l.Protocol != "PLAINTEXT" && l.Protocol != "SSL"
}

// dialAddress returns the address at which doctor connects to the listener. With TLS it prefers the
// advertised address, because the certificate is for that name and rarely for a local address.
func (l Listener) dialAddress() string {
	if l.Encrypted() && l.Advertise != "" {
		return l.advertisedAddress()
	}
	return localAddress(l.Listen)
}

// advertisedAddress returns the host:port that clients connect to.
func (l Listener) advertisedAddress() string {
	if l.Advertise == "" {
		return l.Listen
	}
	if _, _, err := net.SplitHostPort(l.Advertise); err == nil {
		return l.Advertise
	}
	_, port, _ := net.SplitHostPort(l.Listen)
	return net.JoinHostPort(strings.Trim(l.Advertise, "[]"), port)
}

// fits reports whether the listener's protocol matches the connection's TLS and SASL flags.
func (l Listener) fits(c cli.Connection) bool {
	encrypted, hasCredentials := c.TLS || c.CA != "" || c.Certificate != "", c.User != "" || c.TokenFile != ""
	return l.Encrypted() == encrypted && l.usesSASL() == hasCredentials
}

// listenerFor returns the listener that matches doctor's TLS and SASL flags, or else the first one.
// With --command-config, it always returns the first.
func (s Setup) listenerFor() Listener {
	for _, l := range s.Listeners {
		if s.Connection.CommandConfig == "" && l.fits(s.Connection) {
			return l
		}
	}
	if len(s.Listeners) == 0 {
		return Listener{}
	}
	return s.Listeners[0]
}

// exposure checks who can reach the listeners, and what those clients are allowed to do. Each
// result is a Finding: found builds one from a status, a problem and a remedy, and ok a passed one.
func (s Setup) exposure() (findings []Finding) {
	const check = "exposure"
	warn := func(text, remedy string) { findings = append(findings, found(check, Warn, text, remedy)) }
	publicAddress := ""
	for _, l := range s.Listeners {
		if network.Loopback(host(l.Listen)) {
			continue
		}
		publicAddress = l.Listen
		switch {
		case !l.Encrypted() && !l.usesSASL():
			warn(fmt.Sprintf("the gateway listens on %s (%s) without encryption or authentication", l.Listen, l.Key),
				"set its protocol to SASL_SSL, or let only trusted networks reach it: a firewall, a private interface, a mesh")
		case !l.Encrypted() && l.Plain:
			warn(fmt.Sprintf("clients may send passwords or tokens to the gateway on %s (%s) without encryption", l.Listen, l.Key),
				"set its protocol to SASL_SSL, or its mechanisms to SCRAM-SHA-512")
		case !l.Encrypted():
			warn(fmt.Sprintf("traffic on %s (%s) is not encrypted", l.Listen, l.Key), "set its protocol to SASL_SSL")
		}
	}
	if publicAddress != "" && !s.Authorizer {
		warn(fmt.Sprintf("any client that can connect to %s may do everything: there is no authorizer", publicAddress),
			"set authorization.authorizer and authorization.super_users")
	}
	const sensitive = "record contents, ACLs, users and quotas"
	secured := s.Authorizer || slices.ContainsFunc(s.Listeners, Listener.canAuthenticate)
	switch adminIsPublic := !network.Loopback(host(s.Admin)); {
	case s.Admin == "":
	case s.BasicAuth && adminIsPublic && !s.AdminTLS:
		warn(fmt.Sprintf("browsers send passwords to the console on %s without encryption", s.Admin), "set admin.certificate")
	case s.BasicAuth:
	case adminIsPublic && secured: // it serves only probes and metrics
	case s.SensitivePages && adminIsPublic:
		warn(fmt.Sprintf("the console on %s shows %s to anyone who can reach it", s.Admin, sensitive),
			"set admin.sensitive_pages to auto, or admin.listen to a loopback address")
	case s.SensitivePages && secured:
		warn(fmt.Sprintf("the console shows %s to every user of this machine, without authentication or ACL checks", sensitive),
			"set admin.sensitive_pages to auto")
	case adminIsPublic:
		warn(fmt.Sprintf("the admin listener on %s shows names of topics, groups and clients without authentication", s.Admin),
			"set admin.basic_auth and admin.certificate, or admin.listen to a loopback or private address")
	}
	switch {
	case findings != nil:
	case publicAddress == "":
		findings = append(findings, ok(check, "only this machine can reach the gateway"))
	default:
		findings = append(findings, ok(check, "listeners that others can reach are encrypted, and an authorizer is enabled"))
	}
	now := time.Now()
	return append(append(findings, s.certificates(now)...), s.authorities(now)...)
}

// certificates checks that the listeners' certificates load and do not expire soon.
func (s Setup) certificates(now time.Time) (findings []Finding) {
	const check, remedy = "certificate", "replace the file; the gateway reloads it without a restart"
	seen := map[string]bool{} // files and error messages that are already reported
	for _, l := range s.Listeners {
		fileOrError := l.Certificate
		if l.Err != nil {
			fileOrError = strings.ReplaceAll(l.Err.Error(), "\n", "; ")
		}
		if !l.Encrypted() || seen[fileOrError] {
			continue
		}
		seen[fileOrError] = true
		if l.ExpiredIssuer != "" {
			findings = append(findings, found(check, Warn, l.ExpiredIssuer, "renew or remove it"))
		}
		timeLeft := l.Expires.Sub(now)
		switch {
		case l.Err != nil:
			findings = append(findings, found(check, Fail, fileOrError, "correct the tls section, or the listener's own keys"))
		case timeLeft <= 0:
			findings = append(findings, found(check, Fail, fmt.Sprintf("%s expired at %s", l.Certificate, l.Expires.UTC().Format(time.RFC3339)), remedy))
		case timeLeft < s.ExpiryWarning:
			findings = append(findings, found(check, Warn, fmt.Sprintf("%s expires at %s", l.Certificate, l.Expires.UTC().Format(time.RFC3339)), remedy))
		default:
			findings = append(findings, ok(check, "%s is valid until %s", l.Certificate, l.Expires.UTC().Format(time.RFC3339)))
		}
	}
	return findings
}

// authorities checks for client CAs that have expired or expire soon. Clients with a certificate
// from an expired CA are rejected.
func (s Setup) authorities(now time.Time) (findings []Finding) {
	const check = "client CA"
	seen := map[string]bool{}
	for _, l := range s.Listeners {
		if l.Err != nil || len(l.Authorities) == 0 || seen[l.ClientCA] {
			continue
		}
		seen[l.ClientCA] = true
		first := true // only the CA that expires first can produce an OK finding
		for _, a := range l.Authorities {
			ends := a.Ends.UTC().Format(time.RFC3339)
			switch timeLeft := a.Ends.Sub(now); {
			case timeLeft <= 0:
				findings = append(findings, found(check, Warn, fmt.Sprintf("%s in %s expired at %s: clients with its certificates are refused", a.Subject, l.ClientCA, ends),
					"add its renewed certificate to the file, or remove this one; the gateway reloads it without a restart"))
			case timeLeft < s.ExpiryWarning:
				findings = append(findings, found(check, Warn, fmt.Sprintf("%s in %s expires at %s: clients with its certificates are refused then", a.Subject, l.ClientCA, ends),
					"add its renewed certificate to the file; the gateway reloads it without a restart"))
			case first:
				findings = append(findings, ok(check, "%s is valid until %s", l.ClientCA, ends))
			}
			first = false
		}
	}
	return findings
}
