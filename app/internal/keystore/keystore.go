// Package keystore reads the truststores and keystores of Java clients: PKCS12 and JKS.
// Its errors continue a sentence that starts with the name of the file.
package keystore

import (
	"bytes"
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"regexp"
	"slices"
	"strings"
)

var (
	// ErrPassword means that the store's password is missing or wrong. A store that was
	// modified fails the same check.
	ErrPassword = errors.New("needs another password, or is damaged")
	// ErrKeyPassword means that the store was read, but its private key could not be decrypted.
	ErrKeyPassword = errors.New("has a private key with another password")

	errNoKey       = errors.New("contains no private key")
	errSeveralKeys = errors.New("contains several private keys; export one with keytool -importkeystore -srcalias")
	errJCEKS       = errors.New("is a JCEKS store; convert it with keytool -importkeystore -deststoretype PKCS12")

	errNegativeSerial = errors.New("contains a certificate with a negative serial number, which RFC 5280 forbids; " +
		"remove or reissue that certificate, or accept it with the environment variable GODEBUG=x509negativeserial=1")
)

// These are remedies for stores that Java opens, and the libraries here do not.
const (
	convertToPEM = "convert it to PEM with openssl pkcs12 -nodes -legacy (omit -legacy before OpenSSL 3)"
	convertToJKS = "convert it with keytool -importkeystore -deststoretype JKS"
)

// isNegativeSerial recognizes an error of package x509, which has no type of its own.
func isNegativeSerial(err error) bool { return strings.Contains(err.Error(), "negative serial number") }

var (
	jksMagic   = []byte{0xfe, 0xed, 0xfe, 0xed}
	jceksMagic = []byte{0xce, 0xce, 0xce, 0xce}
	// pkcs12Start matches the start of a PKCS12 store in hexadecimal: the tag of an ASN.1 sequence
	// (30), its length in one of four forms, and the integer 3 (020103), which is the version.
	pkcs12Start = regexp.MustCompile(`^30(80|81..|82....|83......)020103`)
)

// Is reports whether content begins like a JKS, JCEKS or PKCS12 store.
func Is(content []byte) bool {
	return bytes.HasPrefix(content, jksMagic) || bytes.HasPrefix(content, jceksMagic) ||
		pkcs12Start.MatchString(hex.EncodeToString(content[:min(len(content), 8)]))
}

// Trusted returns the certificates of a truststore. As in Java, a JKS store needs no password.
func Trusted(content []byte, password string) (*x509.CertPool, error) {
	read := trustedPKCS12
	switch {
	case bytes.HasPrefix(content, jceksMagic):
		return nil, errJCEKS
	case bytes.HasPrefix(content, jksMagic):
		read = trustedJKS
	}
	certificates, err := read(content, password)
	if err != nil {
		return nil, err
	}
	if len(certificates) == 0 {
		return nil, errors.New("contains no certificate")
	}
	pool := x509.NewCertPool()
	for _, c := range certificates {
		pool.AddCert(c)
	}
	return pool, nil
}

// KeyPair returns the only private key of a keystore, with its certificate chain. Only a JKS
// store can have a key password of its own; if it is empty, the store's password is used.
func KeyPair(content []byte, password, keyPassword string) (tls.Certificate, error) {
	var (
		key          crypto.PrivateKey
		certificates []*x509.Certificate
		err          error
	)
	switch {
	case bytes.HasPrefix(content, jceksMagic):
		err = errJCEKS
	case bytes.HasPrefix(content, jksMagic):
		key, certificates, err = keyJKS(content, password, keyPassword)
	default:
		key, certificates, err = keyPKCS12(content, password)
	}
	if err != nil {
		return tls.Certificate{}, err
	}
	return buildKeyPair(key, certificates)
}

// buildKeyPair builds a TLS certificate from a private key, the certificate that matches it, and that
// certificate's issuers. certificates may include unrelated ones, in any order.
func buildKeyPair(key crypto.PrivateKey, certificates []*x509.Certificate) (tls.Certificate, error) {
	signer, ok := key.(crypto.Signer)
	if !ok {
		return tls.Certificate{}, errors.New("contains a private key that cannot sign")
	}
	next := slices.IndexFunc(certificates, func(c *x509.Certificate) bool {
		public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
		return ok && public.Equal(signer.Public())
	})
	if next < 0 {
		return tls.Certificate{}, errors.New("contains no certificate for its private key")
	}
	pair := tls.Certificate{PrivateKey: key, Leaf: certificates[next]}
	for next >= 0 {
		last := certificates[next]
		pair.Certificate = append(pair.Certificate, last.Raw)
		certificates = slices.DeleteFunc(certificates, last.Equal)
		next = slices.IndexFunc(certificates, func(c *x509.Certificate) bool { return last.CheckSignatureFrom(c) == nil })
	}
	return pair, nil
}
