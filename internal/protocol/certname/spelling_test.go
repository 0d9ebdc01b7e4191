package certname

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckPrincipal(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"alice", "*", "a=b", "cn=alice,o=shop", "O=shop,CN=billing", `CN=a\, b+OU=c`, "2.5.4.5=#130131,CN=a"} {
		require.NoError(t, CheckPrincipal("User:"+name))
	}
	for printed, want := range map[string]string{
		"O=shop, CN=billing":               "User:O=shop,CN=billing if keytool printed it, or User:CN=billing,O=shop if openssl did",
		"CN = billing, O = shop":           "write User:O=shop,CN=billing",
		"pseudonym=p,initials=X,CN=g":      "write User:2.5.4.65=#0c0170,2.5.4.43=#0c0158,CN=g",
		"jurisdictionC=DE,CN=h":            "write User:1.3.6.1.4.1.311.60.2.1.3=#13024445,CN=h",
		"OID.2.5.4.65=p, INITIALS=X, CN=g": "write User:2.5.4.65=#0c0170,2.5.4.43=#0c0158,CN=g if keytool",
		"/CN=billing/O=shop":               "write User:O=shop,CN=billing",
		"subject=O=shop,CN=billing":        "write User:O=shop,CN=billing",
		`O="shop, Inc."`:                   `write User:O=shop\, Inc.`,
		`CN=J\C3\BCrgen`:                   "write User:CN=Jürgen",
		"emailAddress=a@b,CN=billing":      "write User:1.2.840.113549.1.9.1=#1603614062,CN=billing",
	} {
		require.ErrorContains(t, CheckPrincipal("User:"+printed), want)
	}
}

// The principal of a certificate is never refused.
func FuzzCheckPrincipal(f *testing.F) {
	for _, value := range []string{"a", " a ", "a, b", `"a"`, "#12", "a=b+c", `a\`, "\x00", "ü"} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		_ = CheckPrincipal("User:" + value) // must not panic
		subject, err := asn1.Marshal(pkix.Name{CommonName: value, Organization: []string{"shop"}}.ToRDNSequence())
		if err != nil {
			t.Skip("no certificate can have this value")
		}
		name, err := Of(subject)
		require.NoError(t, err)
		require.NoError(t, CheckPrincipal("User:"+name))
	})
}
