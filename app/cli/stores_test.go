package cli_test

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/stretchr/testify/require"
	"software.sslmate.com/src/go-pkcs12"
)

// The package keystore tests the files of keytool and openssl.
func TestJavaStores(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	authority, err := os.ReadFile(g.ca)
	require.NoError(t, err)
	block, _ := pem.Decode(authority)
	ca, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	client, err := tls.LoadX509KeyPair(g.client.Certificate, g.client.Key)
	require.NoError(t, err)

	content, err := pkcs12.Modern.Encode(client.PrivateKey, client.Leaf, nil, "own")
	require.NoError(t, err)
	keys := g.write(t, "keystore.p12", string(content))
	content, err = pkcs12.Modern.EncodeTrustStore([]*x509.Certificate{ca}, "trust")
	require.NoError(t, err)
	trustP12 := g.write(t, "truststore.p12", string(content))
	store, encoded := jks.New(), new(bytes.Buffer)
	require.NoError(t, store.SetTrustedCertificateEntry("ca", jks.TrustedCertificateEntry{Certificate: jks.Certificate{Type: "X.509", Content: ca.Raw}}))
	require.NoError(t, store.Store(encoded, []byte("trust")))
	trustJKS := g.write(t, "truststore.jks", encoded.String())

	properties := func(truststore, trustPassword, ownPassword string) string {
		return "--command-config " + g.write(t, filepath.Base(truststore)+trustPassword+ownPassword, "security.protocol=SSL\nssl.truststore.location="+truststore+
			"\nssl.truststore.password="+trustPassword+"\nssl.keystore.location="+keys+"\nssl.keystore.password="+ownPassword+"\nssl.key.password="+ownPassword)
	}
	for flags, want := range map[string]string{
		properties(trustP12, "trust", "own"):                                              "",
		properties(trustJKS, "trust", "own"):                                              "",
		"--ca " + trustJKS + " --cert " + g.client.Certificate + " --key " + g.client.Key: "",
		properties(trustJKS, "wrong", "own"):                                              trustJKS + " needs another password, or is damaged; check ssl.truststore.password",
		properties(trustP12, "trust", "wrong"):                                            keys + " needs another password, or is damaged; check ssl.keystore.password",
		properties(trustJKS, "${env:TRUST}", "own"):                                       "ssl.truststore.password refers to a config provider",
		properties(trustP12, "trust", "${env:OWN}"):                                       "ssl.keystore.password refers to a config provider",
		"--ca " + trustP12:                                                                "needs a password; set ssl.truststore.location",
		"--cert " + keys:                                                                  "is a keystore, not PEM; set ssl.keystore.location",
	} {
		_, err := execute(t, strings.Fields("topics list -b "+g.ssl+" "+flags)...)
		if want == "" {
			require.NoError(t, err, flags)
		} else {
			require.ErrorContains(t, err, want, flags)
		}
	}
}
