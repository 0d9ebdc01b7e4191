package ssl

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"iter"
	"regexp"
	"strings"
)

// What can be in the wrong file, as it is told.
const (
	aCertificate = "a certificate"
	aPrivateKey  = "a private key"
)

// blocks are those of a PEM file. What lies between them is comment.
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

// whatIsIn tells what the first block of a file is that people take for another one; ""
// is none of these.
func whatIsIn(content []byte) string {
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

// lacks is the fault of a file without the thing that it should hold: a certificate or a
// private key.
func (c choice) lacks(thing string, content []byte) error {
	what := whatIsIn(content)
	switch {
	case len(bytes.TrimSpace(content)) == 0:
		return c.fault("is empty; set %s to the PEM file with the %s", c.key, thing)
	case what != "":
		return c.fault("contains %[2]s instead of a %[1]s; set %[3]s to the PEM file with the %[1]s", thing, what, c.key)
	case bytes.HasPrefix(content, []byte{0x30}) || bytes.HasPrefix(content, []byte{0xfe, 0xed}):
		return c.fault("contains no PEM %s; the file looks like DER, PKCS#12 or a Java key store, so convert it to PEM (openssl)", thing)
	}
	return c.fault("contains no PEM %s; set %s to the PEM file with the %[1]s", thing, c.key)
}

// chain returns the certificates of a listener, its own first.
func (f files) chain(r raw) ([]*x509.Certificate, error) {
	if f.key.value != "" && whatIsIn(r.certificate) == aPrivateKey && whatIsIn(r.key) == aCertificate {
		return nil, f.certificate.fault("contains the private key and %s contains the certificate; swap %s and %s", f.key.value, f.certificate.key, f.key.key)
	}
	return certificates(f.certificate, r.certificate)
}

// keyPair puts the certificate and its private key together.
func keyPair(f files, r raw, chain []*x509.Certificate) (tls.Certificate, error) {
	if err := f.checkKey(r.key); err != nil {
		return tls.Certificate{}, err
	}
	both, err := tls.X509KeyPair(r.certificate, r.key)
	if err == nil {
		return both, nil
	}
	reason := strings.TrimPrefix(err.Error(), "tls: ")
	if !strings.Contains(reason, "does not match") {
		return both, f.keyFile().fault("contains an unusable private key: %s", reason)
	}
	for i, c := range chain {
		alone := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
		if _, err := tls.X509KeyPair(alone, r.key); err == nil {
			return both, f.certificate.fault("has the private key's certificate at position %d; put it first, before the CA certificates", i+1)
		}
	}
	return both, f.keyFile().fault("contains a private key that does not match the first certificate in %s; set %s to the PEM file with the matching key", f.certificate.value, f.key.key)
}

// checkKey says what is wrong with the file that should hold the private key.
func (f files) checkKey(content []byte) error {
	for block := range blocks(content) {
		switch {
		case block.Type == "ENCRYPTED PRIVATE KEY" || block.Headers["DEK-Info"] != "":
			return f.keyFile().fault("contains an encrypted private key; decrypt it (openssl pkey) and protect the file with file permissions")
		case isPrivateKey(block):
			return nil
		}
	}
	if f.key.value == "" {
		return f.certificate.fault("contains a certificate but no private key; set %s to the PEM file with the private key", f.key.key)
	}
	return f.key.lacks("private key", content)
}

// certificateBegins is the first line of a certificate that is not commented out.
var certificateBegins = regexp.MustCompile(`(?m)^-----BEGIN CERTIFICATE-----`)

// certificates reads all certificates of a PEM file; there is at least one.
func certificates(c choice, content []byte) (all []*x509.Certificate, err error) {
	for block := range blocks(content) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		parsed, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, c.fault("contains a certificate (number %d) that cannot be parsed: %w", len(all)+1, err)
		}
		all = append(all, parsed)
	}
	if len(all) == 0 {
		return nil, c.lacks("certificate", content)
	}
	// encoding/pem passes over a block that it cannot read, as over a comment.
	if begun := len(certificateBegins.FindAllIndex(content, -1)); begun > len(all) {
		return nil, c.fault("contains %d certificates, of which only %d can be read; the file is truncated or corrupt", begun, len(all))
	}
	return all, nil
}
