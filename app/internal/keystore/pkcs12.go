package keystore

import (
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"

	"software.sslmate.com/src/go-pkcs12"
)

// trustedPKCS12 also accepts a store with a private key, since one file often serves as both
// keystore and truststore. The library does not tell its entries apart, so all are trusted.
func trustedPKCS12(content []byte, password string) ([]*x509.Certificate, error) {
	certificates, err := pkcs12.DecodeTrustStore(content, password)
	if err == nil {
		return certificates, nil
	}
	_, certificates, err = keyPKCS12(content, password)
	if errors.Is(err, errNoKey) { // Java finds no certificate in such a store either
		return nil, errors.New("has certificates that are not marked as trusted; use them as PEM, or add them with keytool -importcert")
	}
	return certificates, err
}

func keyPKCS12(content []byte, password string) (crypto.PrivateKey, []*x509.Certificate, error) {
	key, first, others, err := pkcs12.DecodeChain(content, password)
	if err != nil && password != "" && strings.Contains(err.Error(), "no MAC in data") {
		return nil, nil, errors.New("has no password, but one is given")
	}
	switch {
	case err == nil:
		return key, append(others, first), nil
	case errors.Is(err, pkcs12.ErrIncorrectPassword):
		return nil, nil, ErrPassword
	case strings.HasSuffix(err.Error(), "private key missing"):
		return nil, nil, errNoKey
	case strings.HasSuffix(err.Error(), "exactly one key bag"):
		return nil, nil, errSeveralKeys
	case errors.As(err, new(pkcs12.NotImplementedError)):
		return nil, nil, fmt.Errorf("is a PKCS12 store of an unsupported kind (%w); convert it to PEM with openssl pkcs12", err)
	}
	return nil, nil, errors.New("is a damaged PKCS12 store, or is not in DER; was it copied as text?")
}
