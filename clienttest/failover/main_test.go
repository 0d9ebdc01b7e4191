package failover

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/clienttest"
)

// asGateway makes the test binary a gateway, which ends when its standard input does.
const asGateway = "KAFKA_GATEWAY_TEST_ROLE"

func TestMain(m *testing.M) {
	if os.Getenv(asGateway) == "gateway" {
		go func() {
			_, _ = io.Copy(io.Discard, os.Stdin)
			os.Exit(1)
		}()
		app.Main(gateway.Plugins())
	}
	clienttest.Main(m)
}

const (
	// timeout only keeps a test from hanging.
	timeout = 2 * time.Minute
	// shortLease is for tests that wait for a lease to expire. On a busy machine it can also
	// expire by itself, so these tests accept a takeover at any time.
	shortLease = 2 * time.Second
	// endlessLease is for tests that must pass without an expiry.
	endlessLease = time.Hour
)

func await(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(timeout); !done(); time.Sleep(20 * time.Millisecond) {
		require.True(t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}
