package faults

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

// process is a gateway over an Iggy server. It keeps its address across restarts.
type process struct {
	*processtest.Process
	addr string
}

func startGateway(t *testing.T, iggy iggytest.Server, args ...string) *process {
	p := &process{addr: porttest.Address(t)}
	p.Process = processtest.Self().Start(t, append([]string{
		"--listen", p.addr, "--admin.listen=", "--groups.initial_rebalance_delay=0s",
		"--storage.backend=iggy", "--iggy.address", iggy.Address(), "--iggy.token", iggytest.Token(t, iggy),
		// Long enough for a real server on a busy machine. The pause tests wait for it to expire.
		"--iggy.request_timeout", (patience / 4).String(), "--iggy.connect_timeout", patience.String(),
	}, args...)...)
	p.AwaitReady()
	return p
}
