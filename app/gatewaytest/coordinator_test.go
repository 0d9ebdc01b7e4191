package gatewaytest_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
)

// recording is a test that keeps its log.
type recording struct {
	testing.TB
	mu  sync.Mutex
	log strings.Builder
}

func (r *recording) Logf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintf(&r.log, format, args...)
}

func (r *recording) logged() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}

func TestUnusableCoordinatorIsExplained(t *testing.T) {
	t.Parallel()
	logOfStart := func(c coordinator.Coordinator) string {
		r := &recording{TB: t}
		gatewaytest.Start(r, gatewaytest.Coordinator(c))
		return r.logged()
	}
	neverStarted := durable.New(withoutDelay(), new(coordinatortest.Ledger), nil)
	require.Contains(t, logOfStart(neverStarted), "calls its Start method")
	require.NotContains(t, logOfStart(startDurable(t)), "calls its Start method")
	require.Contains(t, logOfStart(nil), "pass new(coordinatortest.Fake)")
}

func TestCallOfUnsetFunctionIsLogged(t *testing.T) {
	t.Parallel()
	linesAfterTwoJoins := func(fake *coordinatortest.Fake) int {
		r := &recording{TB: t}
		gatewaytest.Start(r, gatewaytest.Coordinator(fake))
		for range 2 {
			fake.Join(t.Context(), coordinator.JoinRequest{})
		}
		return strings.Count(r.logged(), "JoinFunc is not set")
	}
	require.Equal(t, 1, linesAfterTwoJoins(new(coordinatortest.Fake)))
	require.Zero(t, linesAfterTwoJoins(coordinatortest.OverMemory()))
}
