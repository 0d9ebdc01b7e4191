package app

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
)

func TestMessagesUseCurrentErrorNames(t *testing.T) {
	t.Parallel()
	failure := fmt.Errorf("orders/0: %w", kerr.NotLeaderForPartition)
	var out strings.Builder
	program{err: &out}.printError(failure)
	log, err := newLogger(Log{Level: "info", Format: "json"}, &out)
	require.NoError(t, err)
	log.Warn("failed", zap.Error(failure), zap.String("code", kerr.NotLeaderForPartition.Message))
	require.Equal(t, 2, strings.Count(out.String(), "orders/0: NOT_LEADER_OR_FOLLOWER: "), out.String())
	require.Contains(t, out.String(), `"code":"NOT_LEADER_FOR_PARTITION"`, "a value stays")
}
