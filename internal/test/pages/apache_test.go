package pages_test

import (
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
	"github.com/iggykafka/gateway/internal/test/sdktest"
	"github.com/iggykafka/gateway/internal/test/ssltest"
	"github.com/iggykafka/gateway/internal/test/tier"
)

// These tests follow the steps that replace Apache Iggy's own Kafka gateway, with that program and a real Iggy server.

const (
	apachePrefix    = "IGGY_KAFKA_"
	apacheVariables = "app/APACHE-GATEWAY.md"
)

func TestApacheGateway(t *testing.T) {
	tier.Long(t)
	if os.Getenv("APACHE_GATEWAY") == "" {
		t.Skip("APACHE_GATEWAY does not name Apache's gateway")
	}
	t.Parallel()
	binary := string(processtest.Build(t))
	for name, check := range map[string]func(*testing.T, string){
		"move and go back":    checkApacheMove,
		"revoked certificate": checkApacheRevocation,
		"variables exist":     checkApacheVariables,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, binary)
		})
	}
}

// apacheCommand runs Apache's gateway with these variables, which lack their prefix.
func apacheCommand(t *testing.T, variables ...string) *exec.Cmd {
	run := exec.CommandContext(t.Context(), os.Getenv("APACHE_GATEWAY")) // #nosec G204 G702 -- the developer names the program
	run.Dir = t.TempDir()
	for _, variable := range variables {
		run.Env = append(run.Env, apachePrefix+variable)
	}
	return run
}

// apacheMove is a session in which both gateways take turns at one address, on one Iggy server.
type apacheMove struct {
	session
	iggy *iggytest.Process
	page pagetest.Page
}

func newApacheMove(t *testing.T, binary string) apacheMove {
	m := apacheMove{session: session{terminal: shortTerminal(t, binary)}, iggy: iggytest.Real(t, iggytest.At(iggytest.V010))}
	reader := strings.NewReplacer("127.0.0.1:9093", m.addr, "127.0.0.1:8090", m.iggy.Address(),
		"username: iggy", "username: "+iggytest.Username, "PASSWORD", iggytest.Password)
	m.page = pagetest.Page(reader.Replace(string(taskPage(t, "replace-apache-gateway"))))
	m.must("kafka-gateway profiles create here -b " + m.addr + "; kafka-gateway profiles use here")
	return m
}

// startApache returns a function that stops Apache's gateway again.
func (m apacheMove) startApache(variables ...string) (stop func()) {
	run := apacheCommand(m.t, append(variables, "BRIDGE_ENABLED=true",
		"IGGY_ADDR="+m.iggy.Address(), "IGGY_USERNAME="+iggytest.Username, "IGGY_PASSWORD="+iggytest.Password)...)
	var output strings.Builder
	run.Stdout, run.Stderr = &output, &output
	require.NoError(m.t, run.Start())
	stop = sync.OnceFunc(func() {
		_ = run.Process.Signal(syscall.SIGTERM) // Wait reports an earlier exit
		if err := run.Wait(); err != nil && m.t.Failed() {
			m.t.Logf("Apache's gateway: %v: %s", err, &output)
		}
	})
	m.t.Cleanup(stop)
	m.await("Apache's gateway", func() bool {
		conn, err := new(net.Dialer).DialContext(m.t.Context(), "tcp", m.addr)
		return err == nil && conn.Close() == nil
	})
	return stop
}

// startOurs starts this gateway with the page's configuration.
func (m apacheMove) startOurs(flags ...string) *processtest.Process {
	return m.serveStore("data", append(flags, "--config", m.page.Save(m.t, m.dir, "gateway.yaml"))...)
}

// positions returns the committed offsets of all groups, as lines.
func (m apacheMove) positions() []string {
	const list = `kafka-gateway groups describe --all --json | jq -r '.[] | .group as $g | .offsets[] | select(.committed >= 0) | "\($g) \(.topic):\(.partition) \(.committed)"'`
	return slices.Sorted(strings.Lines(m.must(list)))
}

func checkApacheMove(t *testing.T, binary string) {
	m := newApacheMove(t, binary)
	// The times of one batch are too far apart for Iggy, so both gateways need the header kafka.ts.
	const produce = `printf '%s\n' '{"key": "k", "value": "old", "timestamp": 1000, "headers": [{"key": "h", "value": "v"}]}' \
		'{"key": "k", "value": null}' '{"key": "", "value": ""}' | kafka-gateway produce orders -f json -p 0 --registry ''`
	stopApache := m.startApache("BIND_ADDR=" + m.addr)
	m.must("kafka-gateway topics create orders payments -p 2; " + produce)
	m.must(`kafka-gateway groups reset billing --topic orders --to-offset 2 --execute
		kafka-gateway groups reset audit --topic orders:0 --to-latest --execute`)
	before := m.records("orders")
	require.Len(t, before, 3)

	m.page.Save(t, m.dir, "gateway.yaml")
	m.must(m.page.Block(t, "> groups.json"))
	stopApache()
	m.must(m.page.Block(t, "--from-apache"))
	m.must(m.page.Block(t, "offsets import"))
	ours := m.startOurs()
	require.Equal(t, before, m.records("orders"))
	require.Equal(t, []string{"audit orders:0 3\n", "billing orders:0 2\n", "billing orders:1 0\n"}, m.positions())
	_, err := m.try(produce)
	require.ErrorContains(t, err, "INVALID_REQUIRED_ACKS")
	m.must(m.page.Block(t, "iggy.best.effort=true"))
	m.must(produce)
	m.must("head -c 2000000 /dev/zero | tr '\\0' x | kafka-gateway produce payments --max-message-bytes 4MiB --registry ''")

	// Apache's gateway has never seen the second group, whose name needs quotes.
	m.must(`kafka-gateway groups reset billing --topic orders:0 --to-offset 5 --execute
		kafka-gateway groups reset --topic orders:0 --to-offset 4 --execute -- "-it's new"`)
	after, positions := m.records("orders"), m.positions()
	require.Len(t, after, 6)
	require.Len(t, positions, 4)
	ours.Terminate()
	back := pagetest.Page(m.page.Section(t, "Go back"))
	m.must(back.Block(t, "offsets export"))
	m.startApache("BIND_ADDR=" + m.addr)
	m.must(back.Block(t, "groups reset"))
	require.Equal(t, after, m.records("orders"))
	require.Equal(t, positions, m.positions())
}

// Apache's gateway has no other way to revoke a certificate than to delete or deactivate its Iggy user.
func checkApacheRevocation(t *testing.T, binary string) {
	m, ca := newApacheMove(t, binary), ssltest.NewAuthority(t)
	root := sdktest.Root(t, m.iggy)
	for name, status := range map[string]iggcon.UserStatus{"current": iggcon.Active, "inactive": iggcon.Inactive} {
		_, err := root.CreateUser(t.Context(), name, "secret", status, &iggcon.Permissions{Global: iggcon.GlobalPermissions{ManageStreams: true}}, nil)
		require.NoError(t, err)
	}
	as := func(user string, act func(*kadm.Client) error) error {
		certificate := ca.Issue(t, ssltest.Client(user)).Pair(t)
		client := m.client(kgo.RequestRetries(0), kgo.DialTLSConfig(&tls.Config{RootCAs: ca.Pool(), Certificates: []tls.Certificate{certificate}}))
		defer client.Close()
		return act(kadm.NewClient(client))
	}
	create := func(admin *kadm.Client) error {
		_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "orders")
		return err
	}
	remove := func(admin *kadm.Client) error {
		_, err := admin.DeleteTopic(t.Context(), "orders")
		return err
	}
	const rule = "RULE:^CN=([^,]+).*$/$1/"
	server, authority := ca.Issue(t, ssltest.Server()).Write(t, t.TempDir()), ca.Write(t, t.TempDir())
	stopApache := m.startApache("LISTENERS=SSL://"+m.addr, "TLS_CERT_FILE="+server.Certificate, "TLS_KEY_FILE="+server.Key,
		"TLS_CLIENT_AUTH=required", "TLS_CLIENT_CA_FILE="+authority, "TLS_PRINCIPAL_MAPPING_RULES="+rule)
	require.NoError(t, as("current", create))
	require.Error(t, as("deleted", remove))
	require.Error(t, as("inactive", remove))
	stopApache()

	row := regexp.MustCompile(".*`TLS_CLIENT_AUTH`.*").FindString(repository.Read(t, apacheVariables))
	authorizer := strings.Replace(inline(t, pagetest.Page(row), "authorizer"), ": ", "=", 1)
	m.startOurs("--"+authorizer, "--protocol=SSL", "--tls.certificate="+server.Certificate, "--tls.key="+server.Key,
		"--tls.client_auth=required", "--tls.client_ca="+authority, "--tls.principal_mapping_rules="+rule)
	require.ErrorIs(t, as("deleted", remove), kerr.TopicAuthorizationFailed)
	require.ErrorIs(t, as("inactive", remove), kerr.TopicAuthorizationFailed)
	require.NoError(t, as("current", remove))
}

// Apache's gateway refuses an unknown variable before it reads any value. These values are invalid, so it never starts.
func checkApacheVariables(t *testing.T, _ string) {
	const unknown = "unknown Kafka gateway env var"
	refusal := func(variables ...string) string {
		out, err := apacheCommand(t, variables...).CombinedOutput()
		require.Error(t, err)
		return string(out)
	}
	var listed []string
	for _, name := range regexp.MustCompile("[|,] `([A-Z]+(?:_[A-Z]+)*)`").FindAllStringSubmatch(repository.Read(t, apacheVariables), -1) {
		listed = append(listed, name[1]+"=?")
	}
	require.Contains(t, listed, "BRIDGE_ENABLED=?")
	require.NotContains(t, refusal(listed...), unknown)
	require.Contains(t, refusal(append(listed, "TOPIC_DURABILITY=?")...), unknown)
}
