package keystore_test

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/iggykafka/gateway/app/internal/keystore"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// read returns a file that testdata/generate.sh made with keytool or openssl.
func read(t testing.TB, name string) []byte {
	content, err := os.ReadFile(filepath.Join("testdata", name))
	require.NoError(t, err)
	return content
}

func TestTrusted(t *testing.T) {
	t.Parallel()
	alice, err := keystore.KeyPair(read(t, "openssl-key.p12"), "secret", "")
	require.NoError(t, err)
	for _, test := range []struct{ file, password, err string }{
		{"trust.p12", "secret", ""},
		{"trust.jks", "secret", ""},
		{"trust.jks", "", ""},
		{"latin1.jks", "sécret", ""},
		{"both.p12", "secret", ""},
		{"openssl-legacy-key.p12", "secret", ""},
		{"trust.p12", "", "needs another password"},
		{"trust.p12", "wrong", "needs another password"},
		{"trust.jks", "wrong", "needs another password"},
		{"trust.jks", "秘密", "Latin-1"},
		{"trust.jceks", "secret", "is a JCEKS store"},
		{"openssl-unmarked.p12", "secret", "not marked as trusted"},
	} {
		require.True(t, keystore.Is(read(t, test.file)), test)
		pool, err := keystore.Trusted(read(t, test.file), test.password)
		if test.err != "" {
			require.ErrorContains(t, err, test.err, test)
			continue
		}
		require.NoError(t, err, test)
		_, err = alice.Leaf.Verify(x509.VerifyOptions{Roots: pool, CurrentTime: alice.Leaf.NotBefore})
		require.NoError(t, err, test)
	}
	require.False(t, keystore.Is(read(t, "ca.pem")))
}

func TestBytesAfterAJKSStoreAreIgnored(t *testing.T) {
	t.Parallel()
	want, err := keystore.Trusted(read(t, "trust.jks"), "secret")
	require.NoError(t, err)
	got, err := keystore.Trusted(append(read(t, "trust.jks"), '\n'), "")
	require.NoError(t, err)
	require.True(t, want.Equal(got))
}

// The names are those that the TrustManagerFactory of Java 17 accepts as issuers.
func TestKeystoreAsTruststoreTrustsWhatJavaDoes(t *testing.T) {
	t.Parallel()
	_, alice, others, err := pkcs12.DecodeChain(read(t, "openssl-key.p12"), "secret")
	require.NoError(t, err)
	for file, names := range map[string][]string{
		"openssl-key.p12":        {"alice"},
		"openssl-legacy-key.p12": {"alice"},
		"key-and-other.p12":      {"alice", "other"},
		"leaf-and-ca.p12":        {"alice", "ca"},
		"both.p12":               {"alice", "ca"},
		"key.jks":                {"alice"},
		"two-keys.jks":           {"alice"},
	} {
		want := x509.NewCertPool()
		for _, c := range append(others, alice) {
			if slices.Contains(names, c.Subject.CommonName) {
				want.AddCert(c)
			}
		}
		pool, err := keystore.Trusted(read(t, file), "secret")
		if assert.NoError(t, err, file) {
			assert.True(t, want.Equal(pool), file)
		}
	}
}

func TestKeyPair(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ file, password, keyPassword, err string }{
		{"openssl-key.p12", "secret", "", ""}, // with an unrelated certificate before the issuer
		{"openssl-legacy-key.p12", "secret", "", ""},
		{"both.p12", "secret", "secret", ""},
		{"key.jks", "secret", "keysecret", ""},
		{"key.jks", "secret", "", "private key with another password"},
		{"key.jks", "wrong", "keysecret", "needs another password"},
		{"both.p12", "wrong", "", "needs another password"},
		{"trust.p12", "secret", "", "contains no private key"},
		{"trust.jks", "secret", "", "contains no private key"},
		{"two-keys.jks", "secret", "", "several private keys"},
		{"two-keys.p12", "secret", "", "several private keys"},
	} {
		pair, err := keystore.KeyPair(read(t, test.file), test.password, test.keyPassword)
		if test.err != "" {
			require.ErrorContains(t, err, test.err, test)
			continue
		}
		require.NoError(t, err, test)
		var names []string
		for _, der := range pair.Certificate {
			c, err := x509.ParseCertificate(der)
			require.NoError(t, err)
			names = append(names, c.Subject.CommonName)
		}
		require.Equal(t, []string{"alice", "ca"}, names, test)
	}
}

func TestTruncatedStoresAreRejected(t *testing.T) {
	t.Parallel()
	for file, password := range map[string]string{"trust.jks": "", "trust.p12": "secret"} {
		content := read(t, file)
		for n := 8; n < len(content); n++ {
			_, err := keystore.Trusted(content[:n], password)
			require.ErrorContains(t, err, "is a damaged", "%d bytes of %s", n, file)
		}
	}
}

// PKCS12 is left out: a mutated iteration count makes one run take minutes.
func FuzzJKS(f *testing.F) {
	f.Add(read(f, "key.jks")[4:])
	f.Add(read(f, "trust.jks")[4:])
	f.Fuzz(func(t *testing.T, rest []byte) {
		content := append([]byte("\xfe\xed\xfe\xed"), rest...)
		pool, err := keystore.Trusted(content, "")
		require.Equal(t, err == nil, pool != nil)
		pair, err := keystore.KeyPair(content, "", "keysecret")
		require.Equal(t, err == nil, pair.Leaf != nil)
	})
}
