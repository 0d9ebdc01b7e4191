package ssl

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/protocol/certname"
)

// This file implements TLS for listeners. Each listener has a transport, which performs its
// handshakes. A source watches and reloads either a certificate with its key, or a file of client
// CAs. Listeners may share a source. The type material is the parsed content of those files.

// Protocols provides the two security protocols that use TLS: SSL and SASL_SSL.
type Protocols struct {
	cfg     Config
	rules   mapping // tls.principal_mapping_rules
	log     *zap.Logger
	metrics *metrics

	mu      sync.Mutex
	sources map[sourceKey]*source // each watches and reloads a certificate, or client CAs
}

// New returns the protocols of a configuration. A nil reg registers no metrics.
func New(cfg Config, log *zap.Logger, reg prometheus.Registerer) (*Protocols, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	rules, err := parseMapping(cfg.PrincipalMappingRules)
	if err != nil {
		return nil, err
	}
	m, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("register TLS metrics: %w", err)
	}
	return &Protocols{cfg: cfg, rules: rules, log: log.Named("tls"), metrics: m, sources: map[sourceKey]*source{}}, nil
}

// SSL returns the protocol with TLS and no SASL.
func (p *Protocols) SSL() server.Protocol { return server.Protocol{Name: "SSL", Open: p.Open} }

// SASLSSL returns the protocol with TLS and SASL authentication.
func (p *Protocols) SASLSSL() server.Protocol {
	return server.Protocol{Name: "SASL_SSL", Login: true, Open: p.Open} // Login: SASL is required
}

// Open returns the transport for a listener, whose settings override those of
// the configuration section "tls". The error has one line for each invalid key.
func (p *Protocols) Open(l server.NamedListener) (server.Transport, error) {
	// f lists the listener's files; the field value of each is its path. auth is the policy for
	// client certificates. f.parts splits the files into two groups: the certificate with its key,
	// and the client CAs.
	f, auth, err := p.cfg.forListener(l)
	cert, clientCAs := f.parts()
	if err != nil {
		// Also validate the files, so that all problems are reported at once.
		return nil, errors.Join(err, cert.check(), clientCAs.check())
	}
	t := &transport{protocols: p, auth: auth}
	t.cert, err = p.source(f.certificate.value, cert)
	if f.clientCA.value != "" {
		var caErr error
		t.clientCAs, caErr = p.source(f.certificate.value, clientCAs)
		err = errors.Join(err, caErr)
	}
	if err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

// ServerConfig is like Open, for a server that performs its own handshakes. The returned
// tls.Config picks up changes to the files until the returned io.Closer is closed.
func (p *Protocols) ServerConfig(l server.NamedListener) (*tls.Config, io.Closer, error) {
	opened, err := p.Open(l)
	if err != nil {
		return nil, nil, err
	}
	current := func(*tls.ClientHelloInfo) (*tls.Config, error) { return opened.(*transport).config(), nil }
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: current}, opened, nil
}

// sourceKey identifies a source by the paths of its certificate, private key and client CA files.
// Listeners with the same paths share one source, even if different settings name those paths. The
// errors of a shared source mention the settings of the listener that opened it first.
type sourceKey struct{ certFile, key, clientCA string }

// source returns the shared source that watches and reloads the files f, and opens it on first use.
// certFile is the listener's certificate file, even if f has only the client CAs.
func (p *Protocols) source(certFile string, f files) (*source, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	id := sourceKey{certFile, f.key.value, f.clientCA.value}
	s, isOpen := p.sources[id]
	if !isOpen {
		var err error
		if s, err = openSource(certFile, f, p.cfg, p.log, p.metrics); err != nil {
			return nil, err
		}
		p.sources[id] = s
	}
	s.listeners++
	return s, nil
}

// release ends one listener's use of a source, and closes the source if no other listener uses it.
func (p *Protocols) release(s *source) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s.listeners--; s.listeners == 0 {
		delete(p.sources, sourceKey{s.certFile, s.key.value, s.clientCA.value})
		s.close()
	}
}

// transport secures the connections of one listener.
type transport struct {
	protocols *Protocols
	cert      *source // the certificate
	clientCAs *source // the client CAs; nil if client certificates are not requested
	auth      tls.ClientAuthType
	cached    atomic.Pointer[cachedConfig]
	closed    atomic.Bool
}

// noClientCAs stands in for the parsed CA file of a listener that requests no client
// certificates.
var noClientCAs material

// cachedConfig caches a tls.Config with the parsed files that it was built from.
type cachedConfig struct {
	cert, clientCAs *material
	config          *tls.Config
}

// config returns the tls.Config for the current files. Each Config has its own
// session ticket keys, so no session is resumed after a change of the files or
// on another listener.
func (t *transport) config() *tls.Config {
	cert, clientCAs := t.cert.current.Load(), &noClientCAs
	if t.clientCAs != nil {
		clientCAs = t.clientCAs.current.Load()
	}
	if entry := t.cached.Load(); entry != nil && entry.cert == cert && entry.clientCAs == clientCAs {
		return entry.config
	}
	entry := &cachedConfig{cert: cert, clientCAs: clientCAs, config: &tls.Config{
		Certificates: []tls.Certificate{cert.certificate},
		ClientCAs:    clientCAs.clientPool,
		ClientAuth:   t.auth,
		MinVersion:   versions[t.protocols.cfg.MinVersion],
		// Starting with small TLS records does not help, because a Kafka client cannot
		// use a response until it is complete.
		DynamicRecordSizingDisabled: true,
	}}
	t.cached.Store(entry)
	return entry.config
}

// Secure implements server.Transport.
func (t *transport) Secure(ctx context.Context, nc net.Conn) (net.Conn, security.Principal, error) {
	secured := tls.Server(nc, t.config())
	if err := secured.HandshakeContext(ctx); err != nil {
		t.protocols.metrics.countHandshake(nil) // counts a failed handshake
		return nil, security.Anonymous, explain(ctx, err)
	}
	state := secured.ConnectionState()
	t.protocols.metrics.countHandshake(&state)
	principal, err := t.protocols.principal(state)
	if err != nil {
		return nil, security.Anonymous, err
	}
	return &conn{Conn: secured, tcp: nc}, principal, nil
}

// CheckValidity implements problem.Certificates. Its text does not depend on the time.
func (t *transport) CheckValidity(now time.Time) error {
	chain := t.cert.current.Load().chain
	if from := chain[0].NotBefore; now.Before(from) {
		return fmt.Errorf("the certificate %s is not valid before %s", t.cert.certFile, from.UTC().Format(time.RFC3339))
	}
	if new(material).checkExpiry(t.cert.certificate, chain, now) != nil {
		return fmt.Errorf("the certificate %s has expired", t.cert.certFile)
	}
	if t.auth == tls.RequireAndVerifyClientCert {
		if m := t.clientCAs.current.Load(); m.countExpired(now) == len(m.clientCAs) {
			return fmt.Errorf("all client CAs in %s have expired", t.clientCAs.clientCA.value)
		}
	}
	return nil
}

// principal derives the client's principal from its certificate.
func (p *Protocols) principal(state tls.ConnectionState) (security.Principal, error) {
	if len(state.PeerCertificates) == 0 {
		return security.Anonymous, nil
	}
	name, err := certname.Of(state.PeerCertificates[0].RawSubject)
	if err == nil {
		name, err = p.rules.nameOrExplain(name)
	}
	if err != nil {
		return security.Anonymous, err
	}
	return security.User(name), nil
}

// nameOrExplain maps a certificate's subject to a principal name. Its error quotes the subject.
func (m mapping) nameOrExplain(subject string) (string, error) {
	name, err := m.name(subject)
	if err != nil {
		return "", fmt.Errorf("client certificate subject %q: %w", subject, err)
	}
	return name, nil
}

// undecryptableRecord is the text of the error for a TLS record that cannot be decrypted;
// crypto/tls does not export its type. In TLS 1.3, OpenSSL clients cause this error
// when they reject the gateway's certificate with an unencrypted alert.
const undecryptableRecord = "local error: tls: bad record MAC"

// explain adds the likely cause to a handshake error.
func explain(ctx context.Context, err error) error {
	var headerErr tls.RecordHeaderError
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("the TLS handshake timed out: %w", ctx.Err())
	case errors.As(err, &headerErr):
		return fmt.Errorf("the client does not speak TLS: %w", err)
	case err.Error() == undecryptableRecord:
		return fmt.Errorf("the TLS handshake failed: either the client sent a plaintext alert, as OpenSSL clients do when they do not trust the gateway's certificate, or data was corrupted in transit: %w", err)
	}
	return fmt.Errorf("the TLS handshake failed: %w", err)
}

// Close implements server.Transport. Open connections are unaffected.
func (t *transport) Close() error {
	if t.closed.Swap(true) {
		return nil
	}
	for _, s := range []*source{t.clientCAs, t.cert} {
		if s != nil {
			t.protocols.release(s)
		}
	}
	return nil
}
