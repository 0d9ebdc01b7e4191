package keystore_test

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"testing"

	jks "github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/stretchr/testify/require"
	"software.sslmate.com/src/go-pkcs12"

	"github.com/iggykafka/gateway/app/internal/keystore"
)

func TestUnusualTruststores(t *testing.T) {
	t.Parallel()
	block, _ := pem.Decode(read(t, "ca.pem"))
	ca, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	store, err := pkcs12.Passwordless.EncodeTrustStore([]*x509.Certificate{ca}, "")
	require.NoError(t, err)
	for _, password := range []string{"", "changeit"} {
		_, err := keystore.Trusted(store, password)
		require.NoError(t, err, password)
	}

	store[bytes.Index(store, ca.SerialNumber.Bytes())] = 0x80
	for _, password := range []string{"", "changeit"} {
		_, err = keystore.Trusted(store, password)
		require.ErrorContains(t, err, "negative serial number", password)
	}
}

func TestAStoreInBERNamesAConversion(t *testing.T) {
	t.Parallel()
	der := read(t, "openssl-key.p12")
	ber := append(append([]byte{0x30, 0x80}, der[4:]...), 0, 0) // the outer sequence, with an indefinite length
	_, err := keystore.KeyPair(ber, "secret", "")
	require.ErrorContains(t, err, "in BER")
	require.ErrorContains(t, err, "openssl pkcs12 -nodes -legacy")
}

func TestAJKSTruststoreWithoutAPasswordTakesAny(t *testing.T) {
	t.Parallel()
	store := jks.New()
	require.NoError(t, store.Load(bytes.NewReader(read(t, "trust.jks")), []byte("secret")))
	var open bytes.Buffer
	require.NoError(t, store.Store(&open, nil))
	_, err := keystore.Trusted(open.Bytes(), "changeit")
	require.NoError(t, err)
}

func TestAKeyThatCannotBeDecryptedNamesItsConversion(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]string{"openssl-2des-key.p12": "openssl pkcs12 -nodes -legacy", "own-key-password.p12": "-srcstoretype JKS"} {
		_, err := keystore.KeyPair(read(t, name), "secret", "")
		require.ErrorContains(t, err, remedy, name)
	}
}
