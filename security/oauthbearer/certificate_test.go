package oauthbearer

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"math/big"
	"testing"

	"github.com/MicahParks/jwkset"
	"github.com/stretchr/testify/require"
)

func TestCertificateParametersAndKeyOpsAreIgnored(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	jwk, err := jwkset.NewJWKFromKey(key.Public(), jwkset.JWKOptions{})
	require.NoError(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(0x7abbccdd)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	negative := bytes.Replace(der, []byte{0x7a, 0xbb, 0xcc, 0xdd}, []byte{0x8a, 0xbb, 0xcc, 0xdd}, 1)
	_, err = x509.ParseCertificate(negative)
	require.ErrorContains(t, err, "negative serial number")
	chain := func(der []byte) string { return fmt.Sprintf(`"x5c":[%q]`, base64.StdEncoding.EncodeToString(der)) }
	digest := sha256.Sum256(der)

	for name, parameters := range map[string]string{
		"valid certificate":      chain(der),
		"hex x5t":                fmt.Sprintf(`%s,"x5t":"%X"`, chain(der), digest[:20]),
		"hex x5t#S256":           fmt.Sprintf(`%s,"x5t#S256":"%x"`, chain(der), digest),
		"negative serial number": chain(negative),
		"truncated certificate":  chain(der[:20]),
		"not base64":             `"x5c":["-----BEGIN CERTIFICATE-----"]`,
		"wrong JSON types":       `"x5c":"text","x5t":1`,
		"key_ops against use":    `"use":"sig","key_ops":["verify","encrypt"]`,
		"repeated key_ops":       `"key_ops":["verify","verify"]`,
		"relative x5u":           `"x5u":"certificate.pem"`,
	} {
		// The malformed first entry must not spoil the set.
		keys, err := parseSet(fmt.Appendf(nil, `{"keys":[{"kty":1},{"kty":"EC","crv":"P-256","kid":"one","x":%q,"y":%q,%s}]}`,
			jwk.MarshalPublic().X, jwk.MarshalPublic().Y, parameters))
		require.NoError(t, err, name)
		require.Len(t, keys, 1, name)
		require.Equal(t, "one", keys[0].MarshalPublic().KID, name)
		require.True(t, key.PublicKey.Equal(keys[0].Key()), name)
	}
}
