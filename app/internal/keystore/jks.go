package keystore

import (
	"bytes"
	"cmp"
	"crypto"
	"crypto/sha1" // #nosec G505 -- the checksum of the JKS format
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"golang.org/x/text/encoding/charmap"
)

// trustedJKS returns the certificates that Java would trust in a JKS store: its trusted certificate
// entries, and the leaf certificate of each private key.
func trustedJKS(content []byte, password string) ([]*x509.Certificate, error) {
	if jks.New().Load(bytes.NewReader(content), nil) == nil { // the store has no password, so ignore one that is given
		password = ""
	}
	store, err := loadJKS(content, password)
	if err != nil {
		return nil, err
	}
	var trusted []jks.Certificate
	for _, alias := range store.Aliases() {
		if entry, err := store.GetTrustedCertificateEntry(alias); err == nil {
			trusted = append(trusted, entry.Certificate)
		} else if chain, err := store.GetPrivateKeyEntryCertificateChain(alias); err == nil && len(chain) > 0 {
			trusted = append(trusted, chain[0])
		}
	}
	certificates, err := parseAll(trusted)
	if len(certificates) > 0 { // skip the certificates that Go cannot parse, as with a PEM bundle
		return certificates, nil
	}
	return nil, err
}

// keyJKS returns the only private key of a JKS store, and its certificate chain.
func keyJKS(content []byte, password, keyPassword string) (crypto.PrivateKey, []*x509.Certificate, error) {
	store, err := loadJKS(content, password)
	if err != nil {
		return nil, nil, err
	}
	aliases := slices.DeleteFunc(store.Aliases(), func(alias string) bool { return !store.IsPrivateKeyEntry(alias) })
	switch {
	case len(aliases) == 0:
		return nil, nil, errNoKey
	case len(aliases) > 1:
		return nil, nil, errSeveralKeys
	}
	secret, err := latin1(cmp.Or(keyPassword, password))
	if err != nil {
		return nil, nil, err
	}
	entry, err := store.GetPrivateKeyEntry(aliases[0], secret)
	if err != nil {
		return nil, nil, ErrKeyPassword
	}
	key, err := x509.ParsePKCS8PrivateKey(entry.PrivateKey)
	if err != nil {
		return nil, nil, fmt.Errorf("contains an unsupported private key: %w", err)
	}
	certificates, err := parseAll(entry.CertificateChain)
	return key, certificates, err
}

// loadJKS parses a JKS store. The store's password only protects a checksum, so with an empty
// password a checksum mismatch is ignored, as in Java.
func loadJKS(content []byte, password string) (jks.KeyStore, error) {
	store := jks.New(jks.WithCaseExactAliases())
	secret, err := latin1(password)
	if err != nil {
		return store, err
	}
	reader := bytes.NewReader(content)
	switch err := store.Load(reader, secret); {
	case err == nil:
		return store, nil
	case err.Error() != "got invalid digest": // that text means a bad checksum, which Load tests last
		return store, fmt.Errorf("is a damaged JKS store, or one of an unsupported kind (%w); if Java opens it, convert it with keytool -importkeystore -deststoretype PKCS12", err)
	case password != "":
		return store, ErrPassword
	}
	loaded := content[:len(content)-reader.Len()]
	return store, store.Load(bytes.NewReader(withoutPassword(loaded)), nil)
}

// withoutPassword replaces the checksum at the end of a JKS store with that of an empty password, because the JKS
// library loads nothing after a mismatch. The checksum is the SHA-1 of the password, a fixed phrase and the content.
func withoutPassword(store []byte) []byte {
	content := store[:len(store)-sha1.Size]
	checksum := sha1.Sum(slices.Concat([]byte("Mighty Aphrodite"), content)) // #nosec G401 -- the format prescribes it
	return slices.Concat(content, checksum[:])
}

// latin1 encodes a password as Latin-1, because the JKS library converts each byte of a password to
// one Java char.
func latin1(password string) ([]byte, error) {
	encoded, err := charmap.ISO8859_1.NewEncoder().Bytes([]byte(password))
	if err != nil {
		return nil, errors.New("is a JKS store, whose password is limited to Latin-1 characters here; change it with keytool -storepasswd and keytool -keypasswd")
	}
	return encoded, nil
}

// parseAll returns the certificates that it can parse, and the error for the last one that it cannot.
func parseAll(entries []jks.Certificate) (certificates []*x509.Certificate, lastErr error) {
	for _, entry := range entries {
		c, err := x509.ParseCertificate(entry.Content)
		if err != nil && isNegativeSerial(err) {
			lastErr = errNegativeSerial
			continue
		}
		if err != nil {
			lastErr = fmt.Errorf("contains an invalid certificate: %w", err)
			continue
		}
		certificates = append(certificates, c)
	}
	return certificates, lastErr
}
