package cli_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/test/ssltest"
)

// guarded is a gateway with TLS and the user alice, whose password is in a file.
type guarded struct {
	open, ssl, saslSSL string
	folder             string
	ca                 string
	client             ssltest.Files
}

const password = `wr"ong\ horse`

func (g guarded) write(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(g.folder, name)
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func startGuarded(t *testing.T) guarded {
	t.Helper()
	g := guarded{folder: t.TempDir()}
	ca := ssltest.NewAuthority(t)
	g.ca = ca.Write(t, g.folder)
	own := ca.Issue(t, ssltest.Server()).Write(t, t.TempDir())
	g.client = ca.Issue(t, ssltest.Client("alice")).Write(t, t.TempDir())
	open := gatewaytest.Start(t,
		gatewaytest.Config(func(c *app.Config) { c.TLS.Certificate, c.TLS.Key, c.TLS.ClientCA = own.Certificate, own.Key, g.ca }),
		gatewaytest.Listener("mutual", server.ListenerConfig{Protocol: "SSL", ClientAuth: "required"}, &g.ssl),
		gatewaytest.Listener("secure", server.ListenerConfig{Protocol: "SASL_SSL"}, &g.saslSSL))
	g.open = open
	client, err := kgo.NewClient(kgo.SeedBrokers(open))
	require.NoError(t, err)
	defer client.Close()
	for _, mechanism := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		altered, err := kadm.NewClient(client).AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: "alice", Mechanism: mechanism, Iterations: 4096, Password: password}})
		require.NoError(t, err)
		require.NoError(t, altered.Error())
	}
	return g
}

func TestLogins(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	secret, padded := g.write(t, "password", password+"\r\n \n"), g.write(t, "padded", password+" \n\n")
	authorities, err := os.ReadFile(g.ca)
	require.NoError(t, err)
	certificate, err := os.ReadFile(g.client.Certificate)
	require.NoError(t, err)
	key, err := os.ReadFile(g.client.Key)
	require.NoError(t, err)
	both := g.write(t, "both.pem", string(key)+string(certificate))
	inline := func(pem []byte) string { return strings.ReplaceAll(string(pem), "\n", " \\\n  \\n") }
	jaas := func(module string) string {
		return fmt.Sprintf("org.apache.kafka.common.security.%s required username=\"alice\" password=\"%s\";", module,
			strings.ReplaceAll(`wr\"ong\\ horse`, `\`, `\\`)) // once for JAAS, and again for properties
	}
	scram := g.write(t, "scram.properties", "# a comment\nsecurity.protocol=SASL_SSL\nsasl.mechanism: SCRAM-SHA-256\nsasl.jaas.config="+jaas("scram.ScramLoginModule")+
		"\nssl.truststore.type=PEM\nssl.truststore.location="+g.ca+"\nclient.id=ignored\n")
	plain := g.write(t, "plain.properties", "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config="+jaas("plain.PlainLoginModule")+
		"\nssl.truststore.type=PEM\nssl.truststore.certificates="+inline(authorities)+"\n")
	mutual := g.write(t, "mutual.properties", "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location="+g.ca+
		"\nssl.keystore.type=PEM\nssl.keystore.location="+both+"\nssl.endpoint.identification.algorithm=\n")
	keyInline := g.write(t, "inline.properties", "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location="+g.ca+
		"\nssl.keystore.type=PEM\nssl.keystore.certificate.chain="+inline(certificate)+"\nssl.keystore.key="+inline(key)+"\n")
	for _, test := range []struct {
		at, flags string
	}{
		{g.saslSSL, "--ca " + g.ca + " --user alice --password-file " + secret},
		{g.saslSSL, "--ca " + g.ca + " --user alice --password-file " + secret + " --mechanism SCRAM-SHA-256"},
		{g.saslSSL, "--ca " + g.ca + " --user alice --password-file " + secret + " --mechanism PLAIN"},
		{g.saslSSL, "--command-config " + scram},
		{g.saslSSL, "--command-config " + plain},
		{g.saslSSL, "--command-config " + scram + " --user alice --mechanism PLAIN --password-file " + secret},
		{g.ssl, "--ca " + g.ca + " --cert " + g.client.Certificate + " --key " + g.client.Key},
		{g.ssl, "--ca " + g.ca + " --cert " + both},
		{g.ssl, "--command-config " + mutual},
		{g.ssl, "--command-config " + keyInline},
	} {
		_, err := execute(t, strings.Fields("topics list --bootstrap "+test.at+" "+test.flags)...)
		require.NoError(t, err, test.flags)
	}
	wrong := g.write(t, "wrong", "guess")
	for _, test := range []struct{ at, flags, want string }{
		{g.saslSSL, "--ca " + g.ca + " --user alice --password-file " + wrong, "the gateway's audit log has the reason"},
		{g.saslSSL, "--ca " + g.ca + " --token-file " + wrong, "(the listener offers PLAIN, SCRAM-SHA-256, SCRAM-SHA-512: --mechanism, with --user and --password-file)"},
		{g.saslSSL, "--ca " + g.ca + " --user alice --password-file " + padded, padded + ` has trailing spaces and blank lines (" \n\n"); remove them`},
		{g.saslSSL, "--ca " + g.ca, "(the listener may require SASL: --user and --password-file)"},
		{g.saslSSL, "--user alice --password-file " + secret, "the listener may require TLS"},
		{g.saslSSL, "", "the listener may require TLS, with --tls or --ca, or SASL"},
		{g.saslSSL, "--tls --user alice --password-file " + secret, "pass the CA that signed"},
		{g.ssl, "--ca " + g.ca, "the server may require a client certificate"},
		{g.open, "--ca " + g.ca, "(the listener may not use TLS: omit --tls"},
		{g.open, "--user alice --password-file " + secret, "the listener does not use SASL"},
	} {
		_, err := execute(t, strings.Fields("topics list --timeout 5s --bootstrap "+test.at+" "+test.flags)...)
		require.ErrorContains(t, err, test.want)
		require.NotContains(t, err.Error(), password)
		require.NotContains(t, err.Error(), "guess")
	}
}

// A gateway closes the connection if it cannot verify credentials, as when the Iggy server is
// unreachable. The advice names that cause, and mentions TLS only if TLS can be the cause.
func TestClosedDuringTheLogin(t *testing.T) {
	t.Parallel()
	g := guarded{folder: t.TempDir()}
	ca := ssltest.NewAuthority(t)
	plain, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	encrypted, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	encrypted = tls.NewListener(encrypted, &tls.Config{Certificates: []tls.Certificate{ca.Issue(t, ssltest.Server()).Pair(t)}})
	var closed sync.WaitGroup
	for _, listener := range []net.Listener{plain, encrypted} {
		closed.Go(func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				_, _ = conn.Read(make([]byte, 64<<10))
				_ = conn.Close()
			}
		})
	}
	t.Cleanup(func() { _, _ = plain.Close(), encrypted.Close(); closed.Wait() })
	login := " --user alice --password-file " + g.write(t, "password", "secret")
	const away = "the Iggy server or JWKS endpoint that checks credentials may be unreachable; see the gateway's audit log)"
	for _, test := range []struct {
		at    net.Listener
		flags string
		want  string
	}{
		{plain, login, "(the listener may require TLS, with --tls or --ca; if it does not, " + away},
		{encrypted, login + " --ca " + ca.Write(t, g.folder), "(" + away},
	} {
		_, err := execute(t, strings.Fields("topics list --timeout 5s --bootstrap "+test.at.Addr().String()+test.flags)...)
		require.ErrorContains(t, err, "the connection was closed without a response "+test.want)
	}
}

// The error for an unsupported mechanism lists the mechanisms that the listener supports.
func TestOtherMechanisms(t *testing.T) {
	t.Parallel()
	var plain string
	gatewaytest.Start(t, gatewaytest.Listener("plain", server.ListenerConfig{Protocol: "SASL_PLAINTEXT", Mechanisms: []string{"PLAIN"}}, &plain))
	g := guarded{folder: t.TempDir()}
	secret := g.write(t, "password", "guess")
	const advice = "(the listener offers PLAIN: --mechanism, with --user and --password-file)"
	for _, flags := range []string{"--user alice --password-file " + secret, "--token-file " + secret} {
		_, err := execute(t, strings.Fields("topics list --bootstrap "+plain+" "+flags)...)
		require.ErrorContains(t, err, advice)
	}
	require.Equal(t, "the listener offers OAUTHBEARER: --token-file for OAUTHBEARER", cli.Offers([]string{"OAUTHBEARER"}))
	require.Equal(t, "the listener offers PLAIN, OAUTHBEARER: --mechanism, with --user and --password-file; --token-file for OAUTHBEARER",
		cli.Offers([]string{"PLAIN", "OAUTHBEARER"}))
	require.Equal(t, "the listener offers other SASL mechanisms: --mechanism, --token-file", cli.Offers(nil))
}

// Invalid flags and properties are reported before connecting, and without the secret.
func TestWrongLogins(t *testing.T) {
	t.Parallel()
	g := guarded{folder: t.TempDir()}
	const secret = "s3cret"
	file := g.write(t, "password", secret)
	long := g.write(t, "long", secret+"\n"+secret)
	properties := func(text string) string {
		return "--command-config " + g.write(t, fmt.Sprintf("%d.properties", len(text)), text)
	}
	login := "security.protocol=SASL_PLAINTEXT\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"" + secret + "\";\n"
	for flags, want := range map[string]string{
		"--user alice":                                                        "SASL needs --user and --password-file, or --token-file",
		"--password-file " + file:                                             "SASL needs --user and --password-file, or --token-file",
		"--mechanism PLAIN":                                                   "SASL needs --user and --password-file, or --token-file",
		"--user a --password-file " + long:                                    "--password-file: " + long + " must contain exactly one line",
		"--user a --password-file /nonexistent":                               "--password-file: /nonexistent cannot be read: no such file or directory",
		"--user a --mechanism MD5 --password-file " + file:                    `--mechanism: "MD5" is not one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512`,
		"--token-file " + file + " --user a":                                  "--token-file uses OAUTHBEARER, and excludes",
		"--token-file /nonexistent":                                           "--token-file: /nonexistent cannot be read: no such file or directory",
		"--key " + file:                                                       "--key needs --cert",
		"--cert " + file:                                                      "--cert: tls: failed to find any PEM data in certificate input; if its private key is in another file, pass that file with --key",
		"--cert " + file + " --key " + file:                                   "--cert and --key: tls: failed to find any PEM data",
		"--ca " + file:                                                        "--ca " + file + " contains no PEM certificate",
		"--command-config /nonexistent":                                       "--command-config /nonexistent: cannot be read",
		properties("security.protocol=KERBEROS\n"):                            `security.protocol: is not one of`,
		properties(login):                                                     "sasl.mechanism: is missing",
		properties(login + "sasl.mechanism=X-" + "Y\n"):                       `sasl.mechanism: is not one of`,
		properties("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"):      "needs a username and a password",
		properties("security.protocol=SSL\nssl.truststore.location=/x.jks\n"): "ssl.truststore.location: /x.jks cannot be read",
		properties("security.protocol=SSL\nssl.keystore.type=PEM\nssl.key.password=x\nssl.keystore.location=" + g.write(t, "key.pem", "-----BEGIN ENCRYPTED PRIVATE KEY-----") + "\n"): "ssl.key.password: encrypted keys are not supported",
	} {
		_, err := execute(t, strings.Fields("topics list "+flags)...)
		require.ErrorAs(t, err, new(cli.UsageError), flags)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), secret)
	}
}
