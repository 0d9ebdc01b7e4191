package ssl

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"iter"
	"regexp"
	"strings"

	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// This file parses the PEM files of a listener. Most of it recognizes common mistakes, such as
// swapped files or an encrypted key, to give an error that says how to fix them. The type setting
// describes one file: its field value is the path, and its field key is the configuration key that
// set the path. So f.key.value is the path of the private key file, and f.key.key is the
// configuration key for that path, such as tls.key.

// Descriptions of a file's content, for error messages.
const (
	aCertificate = "a certificate"
	aPrivateKey  = "a private key"
)

// blocks yields the blocks of a PEM file, and ignores text between them.
func blocks(content []byte) iter.Seq[*pem.Block] {
	return func(yield func(*pem.Block) bool) {
		for rest := content; ; {
			var block *pem.Block
			if block, rest = pem.Decode(rest); block == nil || !yield(block) {
				return
			}
		}
	}
}

func isPrivateKey(b *pem.Block) bool {
	return b.Type == "PRIVATE KEY" || strings.HasSuffix(b.Type, " PRIVATE KEY")
}

// describeContent names the first certificate, key or signing request in a PEM
// file, for error messages. It returns "" if there is none.
func describeContent(content []byte) string {
	for block := range blocks(content) {
		switch {
		case block.Type == "CERTIFICATE":
			return aCertificate
		case isPrivateKey(block):
			return aPrivateKey
		case strings.HasSuffix(block.Type, "PUBLIC KEY"):
			return "a public key"
		case strings.HasSuffix(block.Type, "CERTIFICATE REQUEST"):
			return "a certificate signing request (CSR)"
		}
	}
	return ""
}

// errMissing returns the error for a file that lacks what it should contain.
// expected is "certificate" or "private key".
func (file setting) errMissing(expected string, content []byte) error {
	found := describeContent(content)
	switch {
	case len(bytes.TrimSpace(content)) == 0:
		return file.errorf("is empty; set %s to the PEM file with the %s", file.key, expected)
	case found != "":
		return file.errorf("contains %[2]s instead of a %[1]s; set %[3]s to the PEM file with the %[1]s", expected, found, file.key)
	case bytes.HasPrefix(content, []byte{0x30}) || bytes.HasPrefix(content, []byte{0xfe, 0xed}):
		// DER and PKCS#12 begin with an ASN.1 SEQUENCE (0x30), and a Java key store with 0xfeed.
		return file.errorf("contains no PEM %s; the file looks like DER, PKCS#12 or a Java key store, so convert it to PEM (openssl)", expected)
	}
	return file.errorf("contains no PEM %s; set %s to the PEM file with the %[1]s", expected, file.key)
}

// chain returns a listener's certificate chain, leaf first.
func (f files) chain(r rawFiles) ([]*x509.Certificate, error) {
	if f.key.value != "" && describeContent(r.certificate) == aPrivateKey && describeContent(r.key) == aCertificate {
		return nil, f.certificate.errorf("contains the private key and %s contains the certificate; swap %s and %s", f.key.value, f.certificate.key, f.key.key)
	}
	return certificates(f.certificate, r.certificate)
}

// keyPair combines the certificate with its private key, and explains a
// mismatch.
func keyPair(f files, r rawFiles, chain []*x509.Certificate) (tls.Certificate, error) {
	if err := f.checkKey(r.key); err != nil {
		return tls.Certificate{}, err
	}
	pair, err := smallfile.KeyPair(r.certificate, r.key)
	if err == nil {
		return pair, nil
	}
	if errors.Is(err, smallfile.ErrPrivateKey) {
		return pair, f.keyFile().errorf("contains a private key that is corrupt or of an unsupported type; set %s to a PEM file with an RSA, ECDSA or Ed25519 key", f.key.key)
	}
	reason := strings.TrimPrefix(err.Error(), "tls: ")
	if !strings.Contains(reason, "does not match") {
		return pair, f.keyFile().errorf("contains an unusable private key: %s", reason)
	}
	// The key does not match the first certificate. Check whether the chain is in the wrong order.
	for i, c := range chain {
		alone := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
		if _, err := tls.X509KeyPair(alone, r.key); err == nil {
			return pair, f.certificate.errorf("has the private key's certificate at position %d; put it first, before the CA certificates", i+1)
		}
	}
	return pair, f.keyFile().errorf("contains a private key that does not match the first certificate in %s; set %s to the PEM file with the matching key", f.certificate.value, f.key.key)
}

// checkKey checks that the key file contains an unencrypted private key.
func (f files) checkKey(content []byte) error {
	for block := range blocks(content) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != "":
			return f.keyFile().errorf("contains an encrypted private key; decrypt it (openssl pkey) and protect the file with file permissions")
		case isPrivateKey(block):
			return nil
		}
	}
	if f.key.value == "" {
		return f.certificate.errorf("contains a certificate but no private key; set %s to the PEM file with the private key", f.key.key)
	}
	return f.key.errMissing("private key", content)
}

// certificateBegins matches the BEGIN line of a certificate, unless the line is commented out.
var certificateBegins = regexp.MustCompile(`(?m)^-----BEGIN CERTIFICATE-----`)

// certificates parses all certificates in a PEM file. A file without any is an error.
func certificates(file setting, content []byte) (all []*x509.Certificate, err error) {
	for block := range blocks(content) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		parsed, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, file.errorf("contains a certificate (number %d) that cannot be parsed: %w", len(all)+1, err)
		}
		all = append(all, parsed)
	}
	if len(all) == 0 {
		return nil, file.errMissing("certificate", content)
	}
	// encoding/pem silently skips a malformed block, so compare the counts.
	if beginLines := len(certificateBegins.FindAllIndex(content, -1)); beginLines > len(all) {
		return nil, file.errorf("contains %d certificates, of which only %d can be read; the file is truncated or corrupt", beginLines, len(all))
	}
	return all, nil
}
