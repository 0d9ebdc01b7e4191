package app

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// shell returns a function that runs a script in a directory of its own, in which kafka-gateway does nothing.
func shell(t *testing.T) func(script string) (string, error) {
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("no openssl on PATH")
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kafka-gateway"), []byte("#!/bin/sh\necho user\n"), 0o700)) // #nosec G306 -- a program
	require.NoError(t, os.WriteFile(filepath.Join(dir, "credentials.sh"), []byte(deployFile(t, "production/credentials.sh")), 0o600))
	return func(script string) (string, error) {
		command := exec.CommandContext(t.Context(), "sh", "-ec", script) // #nosec G204 -- the test's own commands
		command.Dir, command.Env = dir, []string{"PATH=" + dir + ":" + os.Getenv("PATH")}
		output, err := command.CombinedOutput()
		return string(output), err
	}
}

const (
	createCredentials = "sh credentials.sh kafka.test iggy.test one.test\n"
	// verifyStrictly checks a server's certificate as Python does from 3.13 on.
	verifyStrictly = "openssl verify -x509_strict -purpose sslserver -CAfile "
)

func TestCredentialsPassStrictClientsAndCanBeRenewed(t *testing.T) {
	t.Parallel()
	run := shell(t)
	for _, step := range []string{
		createCredentials + verifyStrictly + "ca.crt iggy.test/tls.crt one.test/tls.crt; cp ca.crt old-ca.crt; cp one.test/tls.crt old.crt",
		createCredentials + "cmp old.crt one.test/tls.crt",
		// Old and new certificates work with the old and the new CA.
		"rm ca.crt one.test/tls.crt;" + createCredentials + "if cmp ca.crt old-ca.crt || cmp old.crt one.test/tls.crt; then exit 1; fi",
		verifyStrictly + "ca.crt old.crt one.test/tls.crt;" + verifyStrictly + "old-ca.crt one.test/tls.crt",
		// A file ends with the current CA, whose expiry the gateway then watches.
		"(openssl x509 -in iggy.test/tls.crt; cat ca.crt) | cmp - iggy.test/tls.crt",
		// A CA of an earlier release is repaired.
		`openssl req -x509 -key ca.key -out ca.crt -subj "/CN=Kafka gateway CA"; if ` + verifyStrictly + "ca.crt old.crt; then exit 1; fi",
		"rm ca.crt;" + createCredentials + verifyStrictly + "ca.crt old.crt",
	} {
		output, err := run(step)
		require.NoError(t, err, "%s\n%s", step, output)
	}
	for _, renewed := range []string{"ca.key one.test/tls.crt", "ca.crt"} {
		output, err := run("rm " + renewed + ";" + createCredentials)
		require.Error(t, err)
		require.Contains(t, output, "ca.key is needed")
	}
}

func TestCredentialsNeverRestoreOldSecrets(t *testing.T) {
	t.Parallel()
	const addGateway = "sh credentials.sh kafka.test iggy.test two.test one.test\n"
	for _, file := range []string{"users", "gateways.secret"} {
		run := shell(t)
		changed := "one.test/" + file
		output, err := run(createCredentials + "echo changed >" + changed + "; rm admin.password ca.crt one.test/tls.crt;" +
			createCredentials + "grep -x changed " + changed + "; test ! -e admin.password")
		require.NoError(t, err, output)
		require.Contains(t, output, "keeping ./"+changed)

		for _, add := range []string{addGateway, "sh credentials.sh one.test iggy.test two.test\n", "sh credentials.sh two.test\n"} {
			output, err = run("rm -rf two.test;" + add + "test -s two.test/tls.crt; test ! -e two.test/" + file)
			require.NoError(t, err, output)
			require.Contains(t, output, "not creating two.test/"+file)
		}
		output, err = run("cp " + changed + " .;" + addGateway + "grep -x changed two.test/" + file)
		require.NoError(t, err, output)
		require.NotContains(t, output, "keeping")
	}
}

func TestCredentialsForSecretsKeepOneUsersFile(t *testing.T) {
	t.Parallel()
	const create = "sh credentials.sh --names kafka localhost; sh credentials.sh --names iggy\n"
	output, err := shell(t)(create + `test "$(find . -name users -o -name gateways.secret | sort | xargs)" = "./gateways.secret ./users"
		cp users kafka # as earlier releases did
		echo changed >users; rm kafka/tls.crt;` + create + "grep -x changed users; test -s kafka/tls.crt")
	require.NoError(t, err, output)
	require.NotContains(t, output, "users")
}

func TestCredentialsOfIggyNodesKeepTheirSecrets(t *testing.T) {
	t.Parallel()
	const addNodes = "sh credentials.sh --nodes 10.0.0.11 10.0.0.12\n"
	run := shell(t)
	output, err := run(createCredentials + addNodes + verifyStrictly + `10.0.0.11/ca.crt -verify_ip 10.0.0.12 10.0.0.12/tls.crt
		grep -Ex 'IGGY_CLUSTER_AUTH_SHARED_SECRET=.{64}' 10.0.0.11/secrets.env
		rm -r 10.0.0.12 10.0.0.11/tls.crt;` + addNodes + "cmp 10.0.0.11/secrets.env 10.0.0.12/secrets.env; test -s 10.0.0.11/tls.crt")
	require.NoError(t, err, output)
	output, err = run("rm secrets.env;" + addNodes)
	require.Error(t, err)
	require.Contains(t, output, "secrets.env is missing; copy ./10.0.0.1")
}

// The page's certificates pass strict clients, and so do the renewed ones.
func TestCertificatesPagePassesStrictClients(t *testing.T) {
	t.Parallel()
	run := shell(t)
	commands := regexp.MustCompile(`(?m)^ {4,}((?:\./credentials\.sh|rm) .*)$`).FindAllStringSubmatch(deployFile(t, "../docs/tasks/certificates.md"), -1)
	require.Len(t, commands, 6)
	for _, command := range commands {
		script := strings.Replace(command[1], "./", "sh ", 1)
		if script != command[1] {
			script += ";" + verifyStrictly + "ca.crt -verify_hostname kafka.example.com kafka.example.com/tls.crt"
		}
		output, err := run(script)
		require.NoError(t, err, "%s\n%s", script, output)
	}
	output, err := run("openssl verify -x509_strict -purpose sslclient -CAfile ca.crt alice/tls.crt")
	require.NoError(t, err, output)
	_, err = run(verifyStrictly + "ca.crt alice/tls.crt")
	require.Error(t, err, "a client's certificate must not serve as a server's")
}

func TestCredentialsRejectBadArguments(t *testing.T) {
	t.Parallel()
	run := shell(t)
	for arguments, want := range map[string]string{
		"": "usage:", "--help": "usage:", "kafka.test iggy.test": "usage:", "--client": "usage:", "--client a b": "usage:",
		"--client alice": "ca.crt is missing", "--nodes": "usage:", "--nodes 10.0.0.11": "ca.crt is missing", "--nodes iggy-1": "not an IP address",
	} {
		output, err := run("sh credentials.sh " + arguments)
		require.Error(t, err, arguments)
		require.Contains(t, output, want, arguments)
	}
}

// libreSSL gives OpenSSL the defaults of macOS's openssl.
const libreSSL = `openssl() {
	case "$*" in
	*ec_param_enc* | *-sha256*) command openssl "$@" ;;
	genpkey*) command openssl "$@" -pkeyopt ec_param_enc:explicit ;;
	"x509 -req"*) command openssl "$@" -sha1 ;;
	*) command openssl "$@" ;;
	esac
}
`

func TestCredentialsFromMacOSAreUsable(t *testing.T) {
	t.Parallel()
	output, err := shell(t)(libreSSL + "set -- kafka.test; . ./credentials.sh; cat kafka.test/tls.crt kafka.test/tls.key")
	require.NoError(t, err, output)
	pair, err := tls.X509KeyPair([]byte(output), []byte(output))
	require.NoError(t, err)
	ca, err := x509.ParseCertificate(pair.Certificate[1])
	require.NoError(t, err)
	require.NoError(t, pair.Leaf.CheckSignatureFrom(ca))
}
