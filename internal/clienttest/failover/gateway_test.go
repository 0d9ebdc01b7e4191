package failover

import (
	"cmp"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

// process is a gateway. It keeps its addresses across restarts.
type process struct {
	*processtest.Process
	t           *testing.T
	addr, admin string
}

// program returns the gateway under test.
func program() processtest.Program {
	return cmp.Or(processtest.Program(os.Getenv("KAFKA_GATEWAY_TEST_BINARY")), processtest.Self())
}

func iggyFlags(address string) []string {
	return []string{
		"--storage.backend=iggy", "--iggy.address", address, "--iggy.username", iggytest.Username, "--iggy.password", iggytest.Password,
		"--iggy.compaction.interval=200ms",
	}
}

// startStandby starts a gateway with iggy.standby, and does not wait for it.
func startStandby(t *testing.T, iggy string, lease time.Duration, flags ...string) *process {
	return startGateway(t, slices.Concat(iggyFlags(iggy), []string{"--iggy.standby=true", "--iggy.lease_time", lease.String()}, flags)...)
}

// startGateway starts a gateway, and does not wait for it.
func startGateway(t *testing.T, flags ...string) *process {
	return startGatewayAt(t, program(), porttest.Address(t), flags...)
}

func startGatewayAt(t *testing.T, program processtest.Program, addr string, flags ...string) *process {
	p := &process{t: t, addr: addr, admin: porttest.Address(t)}
	p.Process = program.Start(t, slices.Concat([]string{
		"--listen", p.addr, "--admin.listen", p.admin, "--groups.coordinator=durable", "--groups.initial_rebalance_delay=0s",
	}, flags)...)
	return p
}

func (p *process) pause()  { p.Signal(syscall.SIGSTOP) }
func (p *process) resume() { p.Signal(syscall.SIGCONT) }

// get asks the admin listener. The status is 0 if it does not respond.
func (p *process) get(path string) (status int, body string) {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + p.admin + path)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	b, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(b)
}

func (p *process) active() bool {
	status, _ := p.get("/readyz")
	return status == http.StatusOK
}

func (p *process) following() bool {
	_, body := p.get("/readyz")
	return strings.Contains(body, "standby; the active gateway is")
}

func (p *process) awaitActive() {
	p.t.Helper()
	await(p.t, "the gateway on "+p.addr+" to become active", p.active)
}

// pair is two gateways on the same streams.
type pair struct {
	t        *testing.T
	gateways [2]*process
}

// startPair starts both gateways at once. Each has its own address of Iggy.
func startPair(t *testing.T, iggy [2]string, lease time.Duration, flags ...string) pair {
	p := pair{t, [2]*process{startStandby(t, iggy[0], lease, flags...), startStandby(t, iggy[1], lease, flags...)}}
	p.roles()
	return p
}

// roles waits until one gateway is active and the other follows it.
func (p pair) roles() (active, standby *process) {
	p.t.Helper()
	active, standby = p.gateways[0], p.gateways[1]
	await(p.t, "an active gateway and a standby", func() bool {
		active, standby = standby, active
		return active.active() && standby.following()
	})
	return active, standby
}

func (p pair) brokers() []string { return []string{p.gateways[0].addr, p.gateways[1].addr} }

func newClient(t *testing.T, brokers []string, options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(brokers...), kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryTimeout(timeout), kgo.RequestRetries(1000),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.FetchMaxWait(200 * time.Millisecond),
	}, options...)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}
