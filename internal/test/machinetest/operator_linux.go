package machinetest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/iggy/foreign/go/client"
	"github.com/apache/iggy/foreign/go/client/tcp"
	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// Timeout only keeps a test from hanging.
const Timeout = 5 * time.Minute

// Programs is a directory with what the images of the gateway and of Iggy 0.10 have on their PATH.
type Programs string

// FindPrograms builds the gateway. It skips the test without a real server.
func FindPrograms(t testing.TB) Programs {
	t.Helper()
	server := os.Getenv("IGGY_SERVER_0_10")
	if server == "" {
		t.Skip("no iggy-server in IGGY_SERVER_0_10")
	}
	dir := filepath.Dir(string(processtest.Build(t)))
	shell(t, `ln -s "$(realpath "$2")" "$1/iggy-server"; cp "$3" "$1"`, dir, server, repository.Path("scripts/repair-iggy-0.10.sh"))
	return Programs(dir)
}

// Path returns the path of one program.
func (p Programs) Path(name string) string { return filepath.Join(string(p), name) }

// Variable returns the setting of PATH that finds the programs.
func (p Programs) Variable() string { return "PATH=" + string(p) + ":" + os.Getenv("PATH") }

// IggyEntrypoint returns the command with which deploy/Dockerfile.iggy starts the server.
func IggyEntrypoint(t testing.TB) (command []string) {
	_, entrypoint, _ := strings.Cut(repository.Read(t, "deploy/Dockerfile.iggy"), "\nENTRYPOINT ")
	require.NoError(t, json.Unmarshal([]byte(entrypoint), &command))
	return command
}

// Operator has a copy of deploy/production, with the credentials that it has created there.
type Operator struct {
	t        testing.TB
	programs Programs
	dir      string
}

func newOperator(t testing.TB, programs Programs) Operator {
	o := Operator{t, programs, t.TempDir()}
	require.NoError(t, os.CopyFS(o.dir, os.DirFS(repository.Path("deploy/production"))))
	return o
}

// CreateCredentials runs credentials.sh. Its arguments are separated by spaces.
func (o Operator) CreateCredentials(arguments string) {
	shell(o.t, `cd "$1"; env "$2" sh credentials.sh $3`, o.dir, o.programs.Variable(), arguments)
}

// Path returns the path of one of the operator's files.
func (o Operator) Path(file string) string { return filepath.Join(o.dir, file) }

func (o Operator) read(file string) string {
	content, err := os.ReadFile(o.Path(file))
	require.NoError(o.t, err)
	return strings.TrimSpace(string(content))
}

// filesOf returns the files that credentials.sh has created for a host.
func (o Operator) filesOf(host string) []string {
	files, err := filepath.Glob(o.Path(host + "/*"))
	require.NoError(o.t, err)
	return files
}

// variables returns the settings of files as Docker's --env-file reads them.
func (o Operator) variables(files ...string) (settings []string) {
	for _, file := range files {
		settings = append(settings, strings.Split(o.read(file), "\n")...)
	}
	return slices.DeleteFunc(settings, func(line string) bool { return line == "" || line[0] == '#' })
}

// Password returns the password of the user admin.
func (o Operator) Password() string { return o.read("admin.password") }

// Options make franz-go connect as the user admin.
func (o Operator) Options() []kgo.Opt {
	roots := x509.NewCertPool()
	require.True(o.t, roots.AppendCertsFromPEM([]byte(o.read("ca.crt"))))
	dialer := &tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	return []kgo.Opt{kgo.Dialer(dialer.DialContext), kgo.SASL(plain.Auth{User: "admin", Pass: o.Password()}.AsMechanism())}
}

// dialTimeout is franz-go's default.
const dialTimeout = 10 * time.Second

// Properties make Java connect as the user admin.
func (o Operator) Properties() []string {
	return []string{
		"security.protocol=SASL_SSL", "ssl.truststore.type=PEM", "ssl.truststore.location=" + o.Path("ca.crt"), "sasl.mechanism=PLAIN",
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="` + o.Password() + `";`,
	}
}

// command runs a command of the gateway as the user admin.
func (o Operator) command(brokers []string, args ...string) (string, error) {
	login := []string{"-b", strings.Join(brokers, ","), "--ca", o.Path("ca.crt"), "--user", "admin", "--password-file", o.Path("admin.password")}
	cmd := exec.CommandContext(o.t.Context(), o.programs.Path("kafka-gateway"), slices.Concat(args, login)...) // #nosec G204 -- the test's own commands
	cmd.Env = processtest.Environ(o.t)
	output, err := cmd.CombinedOutput()
	return string(output), err
}

// logIn returns a client of the SDK, which is closed when the test ends. It waits until Iggy accepts the login.
func (o Operator) logIn(host, user, password string) (c iggcon.Client) {
	require.EventuallyWithT(o.t, func(t *assert.CollectT) {
		var err error
		c, err = client.NewIggyClient(client.WithTcp(tcp.WithServerAddress(host+":8090"), tcp.WithTLS(tcp.WithTLSCAFile(o.Path("ca.crt")))))
		require.NoError(t, err)
		o.t.Cleanup(func() { _ = c.Close() })
		require.NoError(t, c.Connect(o.t.Context()))
		_, err = c.LoginUser(o.t.Context(), user, password)
		require.NoError(t, err)
	}, Timeout, 200*time.Millisecond)
	return c
}

// createToken writes iggy.token, for a new user with the permissions that the manual gives a gateway.
func (o Operator) createToken(host, rootPassword string) {
	const user = "kafka-gateway"
	password := uuid.NewString()
	root := o.logIn(host, "iggy", rootPassword)
	defer root.Close()
	permissions := &iggcon.Permissions{Global: iggcon.GlobalPermissions{ManageStreams: true, ReadServers: true}}
	_, err := root.CreateUser(o.t.Context(), user, password, iggcon.Active, permissions, nil)
	require.NoError(o.t, err)
	gateway := o.logIn(host, user, password)
	defer gateway.Close()
	token, err := gateway.CreatePersonalAccessToken(o.t.Context(), "first", iggcon.IggyExpiryNeverExpire)
	require.NoError(o.t, err)
	require.NoError(o.t, os.WriteFile(o.Path("iggy.token"), []byte(token.Token), 0o600))
}
