package topicadmin

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
)

type stalled struct{ error }

func (stalled) ClientMessage() string { return "the server makes no progress" }
func (s stalled) Unwrap() error       { return s.error }

func TestFailureShowsOnlyItsPublicReason(t *testing.T) {
	fault := failed("orders", fmt.Errorf("server 192.0.2.1: %w", stalled{backend.ErrUnavailable}))
	require.Equal(t, "Topic 'orders' is not ready: the server makes no progress.", *fault.Message)
	require.Equal(t, failed("orders", backend.ErrUnavailable).Code, fault.Code, "clients still retry")
}
