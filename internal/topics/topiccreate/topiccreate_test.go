package topiccreate

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type stalled struct{ error }

func (stalled) ClientMessage() string { return "the server makes no progress" }
func (s stalled) Unwrap() error       { return s.error }

func TestFailureShowsOnlyItsPublicReason(t *testing.T) {
	fault := failed("orders", fmt.Errorf("server 192.0.2.1: %w", stalled{backend.ErrUnavailable}))
	require.Equal(t, "Topic 'orders' is not ready: the server makes no progress.", *fault.Message)
	require.Equal(t, failed("orders", backend.ErrUnavailable).Code, fault.Code, "clients still retry")
}
