// Package ssltest creates CAs and certificates for tests.
//
//	ca := ssltest.NewAuthority(t)
//	server := ca.Issue(t, ssltest.Server())
//	files := server.Write(t, t.TempDir())             // files.Certificate, files.Key
//	client := &tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{ca.Issue(t, ssltest.Client("alice")).Pair(t)}}
//
// This package is for tests that start a gateway with TLS.
package ssltest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Authority is a certificate authority (CA).
type Authority struct {
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
	// PEM is the CA's certificate.
	PEM []byte
}

// NewAuthority returns a new self-signed CA.
func NewAuthority(t testing.TB) *Authority {
	t.Helper()
	return selfSigned(t, newKey(t))
}

// Renew returns a CA that has the same key and a new certificate.
func (a *Authority) Renew(t testing.TB, opts ...Option) *Authority {
	t.Helper()
	return selfSigned(t, a.key, opts...)
}

func selfSigned(t testing.TB, key *ecdsa.PrivateKey, opts ...Option) *Authority {
	t.Helper()
	template := newTemplate(t)
	template.Subject = pkix.Name{CommonName: "Authority of tests"}
	template.IsCA, template.BasicConstraintsValid, template.KeyUsage = true, true, x509.KeyUsageCertSign
	for _, opt := range opts {
		opt(template)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	require.NoError(t, err)
	parsed, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return &Authority{parsed, key, encode("CERTIFICATE", der)}
}

// Pool returns a pool that trusts the CA.
func (a *Authority) Pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.certificate)
	return pool
}

// Write writes the CA's certificate to a directory, and returns the path.
func (a *Authority) Write(t testing.TB, dir string) string {
	t.Helper()
	return write(t, dir, "ca.pem", a.PEM)
}

// Option changes a certificate before it is signed.
type Option func(*x509.Certificate)

// Server makes the certificate a server certificate for 127.0.0.1 and localhost.
func Server() Option {
	return func(c *x509.Certificate) {
		c.Subject = pkix.Name{CommonName: "localhost"}
		c.IPAddresses, c.DNSNames = []net.IP{net.IPv4(127, 0, 0, 1)}, []string{"localhost"}
		c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	}
}

// Client makes the certificate a client certificate with the given common name.
func Client(name string) Option {
	return func(c *x509.Certificate) {
		c.Subject = pkix.Name{CommonName: name}
		c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
}

// Until sets a certificate's expiry time.
func Until(expiry time.Time) Option {
	return func(c *x509.Certificate) {
		c.NotAfter = expiry
		if !c.NotBefore.Before(expiry) {
			c.NotBefore = expiry.Add(-time.Hour)
		}
	}
}

// Issued is a certificate and its key, in PEM.
type Issued struct{ Certificate, Key []byte }

// Issue creates a key and signs a certificate for it. By default, the certificate is valid for a year.
func (a *Authority) Issue(t testing.TB, opts ...Option) Issued {
	t.Helper()
	template := newTemplate(t)
	for _, opt := range opts {
		opt(template)
	}
	key := newKey(t)
	der, err := x509.CreateCertificate(rand.Reader, template, a.certificate, &key.PublicKey, a.key)
	require.NoError(t, err)
	pkcs8, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	return Issued{encode("CERTIFICATE", der), encode("PRIVATE KEY", pkcs8)}
}

// Pair returns the certificate and key as a tls.Certificate.
func (i Issued) Pair(t testing.TB) tls.Certificate {
	t.Helper()
	pair, err := tls.X509KeyPair(i.Certificate, i.Key)
	require.NoError(t, err)
	return pair
}

// Files are the paths of a certificate and its key.
type Files struct{ Certificate, Key string }

// Write writes the certificate and key to a directory, replacing existing
// files.
func (i Issued) Write(t testing.TB, dir string) Files {
	t.Helper()
	return Files{write(t, dir, "cert.pem", i.Certificate), write(t, dir, "key.pem", i.Key)}
}

func write(t testing.TB, dir, name string, content []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	require.NoError(t, os.WriteFile(path, content, 0o600))
	return path
}

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return key
}

func newTemplate(t testing.TB) *x509.Certificate {
	t.Helper()
	serial, err := rand.Int(rand.Reader, big.NewInt(1<<62))
	require.NoError(t, err)
	now := time.Now()
	return &x509.Certificate{SerialNumber: serial, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(1, 0, 0)}
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}
