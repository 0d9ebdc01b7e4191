package failover

import (
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

func requireRole(t *testing.T, p *process, role string, ready int) {
	t.Helper()
	for path, want := range map[string]int{"/livez": http.StatusOK, "/readyz": ready, "/readyz?standby=ok": http.StatusOK} {
		status, body := p.get(path)
		require.Equal(t, want, status, "%s of the %s: %s", path, role, body)
	}
	_, metrics := p.get("/metrics")
	require.Contains(t, metrics, `kafka_gateway_role{role="`+role+`"} 1`)
	require.Equal(t, 2, strings.Count(metrics, "kafka_gateway_role{"))
	require.NotRegexp(t, `kafka_gateway_role\{.*\} 1\nkafka_gateway_role\{.*\} 1`, metrics)
}

func TestRoles(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t).Address()
	p := startPair(t, [2]string{server, server}, endlessLease)
	active, standby := p.roles()
	requireRole(t, active, "active", http.StatusOK)
	requireRole(t, standby, "standby", http.StatusServiceUnavailable)
	_, err := net.Dial("tcp", standby.addr)
	require.Error(t, err, "a standby refuses Kafka connections")
	require.NotContains(t, standby.Output(), processtest.ReadyLine)

	standby.Terminate()
	standby.Start()
	p.roles()
	active.Terminate()
	standby.awaitActive()
	requireRole(t, standby, "active", http.StatusOK)
	await(t, "the ready line", func() bool { return strings.Contains(standby.Output(), processtest.ReadyLine+standby.addr) })
}

// Without Iggy no gateway is ready in any sense, and none exits.
func TestOutageLongerThanTheLease(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t)
	p := startPair(t, [2]string{server.Address(), server.Address()}, shortLease)
	active, _ := p.roles()
	server.Kill()
	for _, g := range p.gateways {
		await(t, "a gateway that waits for Iggy", func() bool {
			status, body := g.get("/readyz?standby=ok")
			return status == http.StatusServiceUnavailable && strings.Contains(body, "waiting for the Iggy server")
		})
	}
	_, err := net.Dial("tcp", active.addr)
	require.Error(t, err)
	server.Start()
	p.roles()
}

// A gateway that has lost its lease does not wait for the responses to its writes.
func TestLeaseLostWithWriteInFlight(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t)
	link := newProxy(t, server.Address())
	p := startStandby(t, link.addr(), shortLease, "--iggy.request_timeout=1h")
	p.awaitActive()
	send := server.Inject(standintest.Fault{Code: wiretest.SendMessages, Topic: "orders", Kind: standintest.SilentBefore, Times: -1})
	newClient(t, []string{p.addr}, kgo.AllowAutoTopicCreation()).Produce(t.Context(), &kgo.Record{Topic: "orders"}, nil)
	awaitClosed(t, "the send", send.Struck())
	link.hold("")
	await(t, "the gateway to stand by", func() bool { return strings.Contains(p.Output(), "returns as a standby") })
}

// A standby does not wait for what only a change of its configuration can fix.
func TestStandbyWithWrongPassword(t *testing.T) {
	t.Parallel()
	p := startStandby(t, iggytest.StandIn(t).Address(), endlessLease, "--iggy.password=wrong")
	require.Error(t, p.Wait())
	require.Contains(t, p.Output(), "iggy.password")
}

// Commands that need the store report the active gateway, even with the gateways' configuration.
func TestCommandsBesideStandbys(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t).Address()
	p := startPair(t, [2]string{server, server}, 5*shortLease)
	active, standby := p.roles()
	export := slices.Concat([]string{"offsets", "export"}, standby.Args)
	out, err := processtest.Self().Command(t, export...).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "owned by another gateway")

	out, err = processtest.Self().Command(t, slices.Concat([]string{"doctor"}, standby.Args)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "standby")

	standby.Terminate()
	active.Terminate()
	out, err = processtest.Self().Command(t, export...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}
