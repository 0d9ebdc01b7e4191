package app

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app/doctor"
)

func TestMessagesUseCurrentErrorNames(t *testing.T) {
	t.Parallel()
	failure := fmt.Errorf("orders/0: %w", kerr.NotLeaderForPartition)
	var out strings.Builder
	program{err: &out}.printError(failure)
	log, err := newLogger(Log{Level: "info", Format: "json"}, &out)
	require.NoError(t, err)
	log.Warn("failed", zap.Error(failure))
	require.NoError(t, doctor.Report{{Text: failure.Error()}}.JSON(&out))
	require.Equal(t, 3, strings.Count(out.String(), "orders/0: NOT_LEADER_OR_FOLLOWER: "), out.String())
}
