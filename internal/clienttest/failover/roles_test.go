package failover

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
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
	p := startPair(t, [2]string{server, server}, endlessLease)
	active, standby := p.roles()
	export := slices.Concat([]string{"offsets", "export"}, standby.Args)
	stop := keepWriting(t, active) // only a write to the journal shows that its holder runs
	out, err := processtest.Self().Command(t, export...).CombinedOutput()
	stop()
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

// keepWriting changes a quota again and again, until stop is called.
func keepWriting(t *testing.T, p *process) (stop func()) {
	admin := kadm.NewClient(newClient(t, []string{p.addr}))
	ctx, cancel := context.WithCancel(t.Context())
	var writer sync.WaitGroup
	writer.Go(func() {
		for rate := 1e6; ctx.Err() == nil; rate++ {
			_, _ = admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("other")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: rate}},
			}})
			time.Sleep(50 * time.Millisecond)
		}
	})
	return func() {
		cancel()
		writer.Wait()
	}
}
