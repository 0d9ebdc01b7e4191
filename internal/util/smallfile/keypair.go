package smallfile

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"strings"
)

// ErrPrivateKey replaces the standard library's error, which ends in a dump of ASN.1 tags.
var ErrPrivateKey = errors.New("the private key is corrupt, encrypted or of an unsupported type")

// KeyPair parses the contents of the PEM files with a certificate chain and its private key.
func KeyPair(certificate, key []byte) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(PEM(certificate), PEM(key))
	if err != nil && strings.Contains(err.Error(), "failed to parse private key") {
		return pair, ErrPrivateKey
	}
	return pair, err
}

// ErrNoCertificate is the rest of a sentence, like the errors of [Read].
var ErrNoCertificate = errors.New("contains no PEM certificate")

// CertPool parses the content of a PEM file with CA certificates. After an error, the pool is empty and trusts
// nothing. It is not nil, which package tls would take to mean the system's CAs.
func CertPool(content []byte) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if !pool.AppendCertsFromPEM(PEM(content)) {
		return pool, ErrNoCertificate
	}
	return pool, nil
}

// ReadCertPool is Read, followed by [CertPool].
func ReadCertPool(path string) (*x509.CertPool, error) {
	content, err := Read(path, MaxSize)
	if err != nil {
		return x509.NewCertPool(), err
	}
	return CertPool(content)
}
