package cli_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/server"
)

func TestPropertiesWithFlags(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	continued := func(file, lineEnd string) string {
		pem, err := os.ReadFile(file)
		require.NoError(t, err)
		return strings.ReplaceAll(strings.TrimSpace(string(pem)), "\n", lineEnd) + "\n"
	}
	const (
		ssl   = "security.protocol=SSL\n"
		plain = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"
		alice = plain + "sasl.username=alice\n"
	)
	secret, escaped := " --password-file "+g.write(t, "password", password), "sasl.password="+strings.ReplaceAll(password, `\`, `\\`)
	inlineCertificate, inlineKey := "ssl.certificate.pem="+continued(g.client.Certificate, "\\\n"), "ssl.key.pem="+continued(g.client.Key, `\n`)
	toSASL, toSSL := g.saslSSL+" --ca "+g.ca, g.ssl+" --ca "+g.ca+" --key "+g.client.Key
	for _, test := range []struct{ properties, flags, err string }{
		{plain, toSASL + " --user alice" + secret, ""},
		{alice + "sasl.password=${env:SECRET}", toSASL + secret, ""},
		{plain + "sasl.username=bob\n" + escaped, toSASL + " --user alice", ""},
		{alice + "sasl.mechanism=GSSAPI\n" + escaped, toSASL + " --mechanism SCRAM-SHA-256", ""},
		{alice + "ssl.endpoint.identification.algorithm=", toSASL + secret, ""},
		{ssl + "ssl.truststore.location=/missing\nssl.keystore.location=/missing", toSSL + " --cert " + g.client.Certificate, ""},
		{ssl + "ssl.ca.location=/missing\nssl.certificate.location=" + g.client.Certificate, toSSL, ""},
		{ssl + "ssl.truststore.certificates=" + continued(g.ca, " \\\n") + "ssl.keystore.key=" + continued(g.client.Key, "\\\n  ") +
			"ssl.keystore.certificate.chain=" + continued(g.client.Certificate, " \\\r\n"), g.ssl, ""},
		{ssl + "ssl.ca.pem=" + continued(g.ca, `\n`) + inlineCertificate + inlineKey, g.ssl, ""},
		{ssl + "ssl.ca.pem=replaced\nssl.key.pem=replaced\n" + inlineCertificate, toSSL, ""},
		{ssl + inlineKey + "ssl.certificate.location=" + g.client.Certificate, g.ssl + " --ca " + g.ca, ""},
		{ssl + "ssl.ca.pem=" + continued(g.ca, "\n"), g.ssl, "ssl.ca.pem: contains no PEM certificate"},
		{ssl + inlineCertificate + "ssl.key.pem=horse", g.ssl, "ssl.certificate.pem and ssl.key.pem"},
		{alice + "ssl.endpoint.identification.algorithm=", g.saslSSL + secret, "pass the CA that signed"},
		{alice + "sasl.password=${env:horse}", toSASL, "the password in --command-config refers to a config provider"},
		{plain + `sasl.jaas.config=a.PlainLoginModule required username="${env:USER}" password="horse";`, toSASL, "the username in --command-config refers"},
		{alice + "sasl.password=" + password, toSASL, "sasl.password in --command-config has a backslash"},
		{alice + "sasl.password=${env:horse}", toSASL + " --password-file " + g.write(t, "wrong", "horse"), "the user name or password is wrong"},
	} {
		_, err := execute(t, strings.Fields("topics list --command-config "+g.write(t, "properties", test.properties)+" -b "+test.flags)...)
		if test.err == "" {
			require.NoError(t, err, test)
			continue
		}
		require.ErrorContains(t, err, test.err)
		require.NotContains(t, err.Error(), "horse")
	}
}

func TestMechanismOfPropertiesWithFlags(t *testing.T) {
	t.Parallel()
	g := guarded{folder: t.TempDir()}
	secret := g.write(t, "secret", "secret")
	user := cli.Connection{User: "alice", PasswordFile: secret}
	for _, test := range []struct {
		flags      cli.Connection
		file, want string
	}{
		{user, "PLAIN", "PLAIN"},
		{user, "OAUTHBEARER", "SCRAM-SHA-512"},
		{user, "PLAIN\nsasl.username=bob\nsasl.password=other", "SCRAM-SHA-512"},
		{cli.Connection{TokenFile: secret}, "OAUTHBEARER", "OAUTHBEARER"},
	} {
		test.flags.CommandConfig = g.write(t, "properties", "security.protocol=SASL_SSL\nsasl.mechanism="+test.file)
		_, login, err := test.flags.Settle()
		require.NoError(t, err, test)
		require.Equal(t, test.want, login.Name(), test)
	}
}

func TestTokenFileWithMoreThanTheToken(t *testing.T) {
	t.Parallel()
	g := guarded{folder: t.TempDir()}
	keys := g.write(t, "jwks", `{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"a","x":"`+strings.Repeat("A", 43)+`"}]}`)
	var address string
	gatewaytest.Start(t, gatewaytest.Listener("tokens", server.ListenerConfig{Protocol: "SASL_PLAINTEXT"}, &address),
		gatewaytest.Config(func(c *app.Config) {
			oauth := &c.SASL.OAuthBearer
			oauth.JWKS, oauth.Issuer, oauth.Audience = keys, "login", []string{"kafka"}
		}))
	for content, want := range map[string]string{
		`{"access_token":"s3cret"}`:              "whole response",
		"{\n  \"access_token\": \"s3cret\"\n}\n": "whole response",
		"\"s3cret\"\n":                           "in quotes",
		"Bearer s3cret":                          `"Bearer" before`,
		"Authorization: bearer s3cret":           `"Bearer" before`,
	} {
		_, err := execute(t, "topics", "list", "-b", address, "--token-file", g.write(t, "token", content))
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), "s3cret")
	}
}

func TestTokenOfAnyFormIsSent(t *testing.T) {
	t.Parallel()
	const content = `{"user":"alice"}`
	g := guarded{folder: t.TempDir()}
	_, login, err := cli.Connection{TokenFile: g.write(t, "token", content)}.Settle()
	require.NoError(t, err)
	_, message, err := login.Authenticate(t.Context(), "")
	require.NoError(t, err)
	require.Contains(t, string(message), "auth=Bearer "+content+"\x01")
}
