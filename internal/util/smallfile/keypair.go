package smallfile

import (
	"crypto/tls"
	"errors"
	"strings"
)

// ErrPrivateKey replaces the standard library's error, which from Go 1.27 on ends in a dump of ASN.1 tags.
var ErrPrivateKey = errors.New("the private key is corrupt, encrypted or of an unsupported type")

// KeyPair parses the contents of the PEM files with a certificate chain and its private key.
func KeyPair(certificate, key []byte) (tls.Certificate, error) {
	pair, err := tls.X509KeyPair(PEM(certificate), PEM(key))
	if err != nil && strings.Contains(err.Error(), "failed to parse private key") {
		return pair, ErrPrivateKey
	}
	return pair, err
}
