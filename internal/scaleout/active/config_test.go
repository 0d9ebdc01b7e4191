package active

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func secretFile(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func TestSecretIgnoresWhatEditorsAdd(t *testing.T) {
	for _, content := range []string{peertest.Secret, peertest.Secret + "\n", "\ufeff" + peertest.Secret + "\r\n"} {
		secrets, blanks, err := Config{SecretFile: secretFile(t, content)}.secrets()
		require.NoError(t, err)
		require.Equal(t, [][]byte{[]byte(peertest.Secret)}, secrets)
		require.Empty(t, blanks)
	}
}

// The first secret is the one that release 0.3.0 reads from the file.
func TestSecretsOfOddFiles(t *testing.T) {
	const s = peertest.Secret
	for content, want := range map[string]struct {
		secrets []string
		blanks  string
	}{
		s + "\n" + s + "\n": {[]string{s + "\n" + s}, ""},
		s + "\n\n":          {[]string{s}, `has trailing blank lines ("\n\n")`},
		s + " \n":           {[]string{s + " ", s}, `has trailing spaces (" \n")`},
		s + "\r\n \r\n":     {[]string{s + "\r\n ", s}, `has trailing blank lines ("\r\n \r\n")`},
		s + "\t\n\n":        {[]string{s + "\t", s}, `has trailing spaces and blank lines ("\t\n\n")`},
	} {
		path := secretFile(t, content)
		secrets, blanks, err := Config{SecretFile: path}.secrets()
		require.NoError(t, err)
		require.Equal(t, fmt.Sprintf("%q", want.secrets), fmt.Sprintf("%q", secrets))
		require.Equal(t, want.blanks, strings.TrimPrefix(strings.Join(blanks, ""), "scale_out.secret_file: "+path+" "))
	}
}

func TestSecretsOutlastTheirFiles(t *testing.T) {
	c, kept := Config{SecretFile: secretFile(t, "short"), SecondSecretFile: secretFile(t, peertest.Secret+"2")}, new(Secrets)
	loaded := func(content string) string {
		require.NoError(t, os.WriteFile(c.SecretFile, []byte(content), 0o600))
		secrets, err := kept.load(c)
		require.NoError(t, err)
		return strings.ReplaceAll(fmt.Sprintf("%s", secrets), peertest.Secret, "")
	}
	_, err := kept.load(c)
	require.ErrorContains(t, err, "has 5 bytes")
	require.Equal(t, "[1 2]", loaded(peertest.Secret+"1"))
	require.NoError(t, os.Remove(c.SecondSecretFile))
	require.Equal(t, "[1 2]", loaded(""))
	require.Equal(t, "[1 2 3]", loaded(peertest.Secret+"3"))
}

func TestValidate(t *testing.T) {
	good := secretFile(t, peertest.Secret)
	require.NoError(t, Config{SecretFile: "missing"}.Validate(), "the section is not used")
	require.NoError(t, Config{Enabled: true, SecretFile: good, Listen: ":0", Advertise: "[2001:db8::1]"}.Validate())
	for want, c := range map[string]Config{
		"scale_out.secret_file: is required":            {},
		"scale_out.secret_file: missing cannot be read": {SecretFile: "missing"},
		"scale_out.second_secret_file: missing cannot":  {SecretFile: good, SecondSecretFile: "missing"},
		"is a directory":                                 {SecretFile: t.TempDir()},
		"has 31 bytes and needs at least 32":             {SecretFile: secretFile(t, strings.Repeat("s", 31)+"\n")},
		`scale_out.listen: "gateway" is not host:port`:   {SecretFile: good, Listen: "gateway"},
		"has an invalid port":                            {SecretFile: good, Listen: "gateway:65536"},
		`scale_out.advertise: "0.0.0.0:9093" is not an`:  {SecretFile: good, Advertise: "0.0.0.0:9093"},
		`scale_out.advertise: "[::]" is not an address`:  {SecretFile: good, Advertise: "[::]"},
		`scale_out.advertise: "gateway:0" is not an add`: {SecretFile: good, Advertise: "gateway:0"},
	} {
		c.Enabled = true
		require.ErrorContains(t, c.Validate(), want)
	}
}

func TestAddresses(t *testing.T) {
	local, everywhere := server.ListenerConfig{Listen: "10.0.0.7:9092"}, server.ListenerConfig{Listen: "0.0.0.0:9092", Advertise: "kafka-0:19092"}
	for _, test := range []struct {
		config            Config
		kafka             server.ListenerConfig
		listen, advertise string
	}{
		{Config{}, local, "10.0.0.7:0", "10.0.0.7:7000"},
		{Config{}, server.ListenerConfig{Listen: "[::1]:9092", Advertise: "proxy"}, "[::1]:0", "[::1]:7000"},
		{Config{}, everywhere, "0.0.0.0:0", "kafka-0:7000"},
		{Config{Listen: "0.0.0.0:7000"}, local, "0.0.0.0:7000", "10.0.0.7:7000"},
		{Config{Listen: "10.1.0.7:7000"}, everywhere, "10.1.0.7:7000", "10.1.0.7:7000"},
		{Config{Advertise: "pod-0"}, everywhere, "0.0.0.0:0", "pod-0:7000"},
		{Config{Advertise: "pod-0:17000"}, everywhere, "0.0.0.0:0", "pod-0:17000"},
	} {
		require.Equal(t, test.listen, test.config.listenAddress(test.kafka))
		host, _ := split(test.listen)
		require.Equal(t, test.advertise, test.config.advertisedAddress(test.kafka, &net.TCPAddr{IP: net.ParseIP(host), Port: 7000}))
	}
}
