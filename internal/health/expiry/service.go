package expiry

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/iggykafka/gateway/internal/util/network"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// rotatedLifetime is the lifetime up to which a token is assumed to be replaced automatically, as
// Kubernetes does. Such a token always expires soon, so it is reported only once it has expired.
const rotatedLifetime = 24 * time.Hour

// Service describes how the gateway reaches a server. All fields but Key are optional.
type Service struct {
	Key string
	// Addresses are URLs, of which only those with https count, or tls://host:port.
	Addresses  []string
	ServerName string
	// CA and Certificate are PEM files. The gateway's clients read them only when they are created, so Check reads
	// them only once too. Otherwise a renewed file would hide that the old certificate is still in use. RereadsCA is
	// for a client that does read its CA again.
	CA, Certificate string
	RereadsCA       bool
	// TokenFile holds a bearer token. Only a JSON Web Token shows its expiry.
	TokenFile string
}

// Check returns the check of the servers' certificates with their CAs, the client certificate and
// the token. It sends no credentials.
func (s Service) Check() Check {
	firstCA, firstErr := read(s.CA)
	certificate, certificateErr := read(s.Certificate)
	return Check{s.Key, func(ctx context.Context) (Times, error) {
		ca, caErr := firstCA, firstErr
		if s.RereadsCA {
			ca, caErr = read(s.CA)
		}
		token, tokenErr := read(s.TokenFile)
		found, err := Times{}, errors.Join(caErr, certificateErr, tokenErr)
		found.addPEM("the client certificate in "+s.Certificate, certificate)
		found.addJWT("the token in "+s.TokenFile, token)
		config := &tls.Config{ServerName: s.ServerName, MinVersion: tls.VersionTLS12}
		if s.CA != "" {
			config.RootCAs, _ = smallfile.CertPool(ca) // an empty pool fails the handshake
		}
		for _, address := range s.Addresses {
			if u, invalid := url.Parse(strings.TrimSpace(address)); invalid == nil && (u.Scheme == "https" || u.Scheme == "tls") {
				err = errors.Join(err, found.addServer(ctx, u, config.Clone()))
			}
		}
		return found, err
	}}
}

func read(path string) (content []byte, err error) {
	if path == "" {
		return nil, nil
	}
	if content, err = smallfile.ReadText(path, smallfile.MaxSize); err != nil {
		return nil, fmt.Errorf("%s %w", path, err)
	}
	return content, nil
}

// add records the earliest expiry time under a name.
func (t Times) add(name string, at time.Time) {
	if earlier, exists := t[name]; !exists || at.Before(earlier) {
		t[name] = at
	}
}

func (t Times) addPEM(name string, content []byte) {
	for block, rest := pem.Decode(smallfile.PEM(content)); block != nil; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil { // otherwise it is the key
			t.add(name, c.NotAfter)
		}
	}
}

func (t Times) addJWT(name string, content []byte) {
	var claims jwt.RegisteredClaims
	if _, _, err := jwt.NewParser().ParseUnverified(strings.TrimSpace(string(content)), &claims); err != nil || claims.ExpiresAt == nil {
		return
	}
	at := claims.ExpiresAt.Time
	rotated := claims.IssuedAt != nil && at.Sub(claims.IssuedAt.Time) <= rotatedLifetime
	if !rotated || at.Before(time.Now()) {
		t.add(name, at)
	}
}

// addServer adds a server's certificate, and the CA certificate that ends the trust in it.
func (t Times) addServer(ctx context.Context, u *url.URL, config *tls.Config) error {
	chains, err := handshake(ctx, u, config)
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		t.add("the certificate of "+u.Host, rejected.UnverifiedCertificates[0].NotAfter)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", u.Host, err)
	}
	// With a renewed or cross-signed CA there are several chains, and the server is trusted while any of them is
	// valid. So report the chain whose first CA certificate to expire does so last.
	byExpiry := func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }
	issuers := func(chain []*x509.Certificate) []*x509.Certificate { return chain[min(1, len(chain)-1):] }
	best := slices.MaxFunc(chains, func(a, b []*x509.Certificate) int {
		return byExpiry(slices.MinFunc(issuers(a), byExpiry), slices.MinFunc(issuers(b), byExpiry))
	})
	t.add("the certificate of "+u.Host, best[0].NotAfter)
	for _, ca := range best[1:] {
		t.add("the CA certificate for "+u.Host, ca.NotAfter)
	}
	return nil
}

// handshake returns a server's verified chains. What the server does afterwards does not matter: it
// may demand a client certificate or a token.
func handshake(ctx context.Context, u *url.URL, config *tls.Config) ([][]*x509.Certificate, error) {
	var verified atomic.Pointer[tls.ConnectionState]
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if state.PeerCertificates[0].VerifyHostname(cmp.Or(config.ServerName, u.Hostname())) == nil { // not a proxy's
			verified.Store(&state)
		}
		return nil
	}
	var err error
	if u.Scheme == "tls" {
		var conn net.Conn
		if conn, err = network.RedialIfRefused((&tls.Dialer{Config: config}).DialContext)(ctx, "tcp", u.Host); err == nil {
			_ = conn.Close()
		}
	} else { // only an HTTP client finds the way through a proxy; "OPTIONS *" asks for nothing
		transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: network.RedialIfRefused(new(net.Dialer).DialContext), TLSClientConfig: config, DisableKeepAlives: true}
		defer transport.CloseIdleConnections()
		request := &http.Request{Method: http.MethodOptions, URL: &url.URL{Scheme: u.Scheme, Host: u.Host, Opaque: "*"}, Header: http.Header{}}
		var response *http.Response
		if response, err = transport.RoundTrip(request.WithContext(ctx)); err == nil {
			_ = response.Body.Close()
		}
	}
	if state := verified.Load(); state != nil {
		return state.VerifiedChains, nil
	}
	return nil, err
}
