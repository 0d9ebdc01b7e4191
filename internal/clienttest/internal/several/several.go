// Package several runs and observes several active gateways on the same Iggy streams.
//
// KAFKA_GATEWAY_TEST_GATEWAYS=3 has the client tests use three wherever they would start one. The
// first has the node ID 1 and is the controller. Clients bootstrap from the last.
//
// KAFKA_GATEWAY_TEST_REPLACED=true replaces all their handlers with ones that delegate.
package several

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/replacetest"
)

const (
	countVar    = "KAFKA_GATEWAY_TEST_GATEWAYS"
	replacedVar = "KAFKA_GATEWAY_TEST_REPLACED"
)

// Count returns how many gateways the client tests use.
func Count(t testing.TB) int {
	text := os.Getenv(countVar)
	if text == "" {
		return 1
	}
	n, err := strconv.Atoi(text)
	require.True(t, err == nil && n > 0, "%s is %q, and must be a positive number", countVar, text)
	return n
}

// Replaced reports whether the gateways' handlers are replaced, which turns off fetch sessions.
func Replaced() bool { return os.Getenv(replacedVar) == "true" }

// Reserve returns an address for each gateway but the last. There is none if Count is 1.
func Reserve(t testing.TB) (others []string) {
	for range Count(t) - 1 {
		others = append(others, porttest.Address(t))
	}
	return others
}

// SecretFile writes a new secret for scale_out.secret_file.
func SecretFile(t testing.TB) string {
	path := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(path, []byte(rand.Text()+rand.Text()), 0o600))
	return path
}

// Start is gatewaytest.Start, with a further gateway at each of the other addresses. All get the
// same options, and start before the one whose address it returns.
func Start(t testing.TB, others []string, opts ...gatewaytest.Option) (addr string) {
	t.Helper()
	if Replaced() {
		opts = append(slices.Clip(opts), replacetest.Module(replacetest.Table(t)), gatewaytest.Config(replacetest.AllowImports))
	}
	if len(others) == 0 {
		return gatewaytest.Start(t, opts...)
	}
	secret, gateways := SecretFile(t), map[int32]string{}
	for id := int32(1); int(id) <= len(others)+1; id++ {
		addr = gatewaytest.Start(t, append(slices.Clip(opts), gatewaytest.Config(func(c *app.Config) {
			c.NodeID, c.ScaleOut.Enabled, c.ScaleOut.SecretFile = id, true, secret
			c.Iggy.LeaseTime = time.Hour // Nothing restarts these gateways, and an orderly stop waits for no lease.
			if int(id) <= len(others) {
				c.Server.Listen = others[id-1]
			}
		}))...)
		gateways[id] = addr
	}
	require.EqualValues(t, 1, Settle(t, gateways).Controller)
	return addr
}
