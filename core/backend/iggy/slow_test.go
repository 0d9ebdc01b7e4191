package iggy

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestInspectNamesSlowStorage(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t)
	cfg := configFor(server)
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	s := New(cfg, configs, Options{skipChecks: true, skipCleanup: true, commitTimeout: soon})
	require.NoError(t, s.Start(t.Context()))
	defer func() { require.NoError(t, s.Close()) }()
	server.SetWriteTime(600 * time.Millisecond)
	for written := 0; written < 3; time.Sleep(time.Millisecond) {
		if s.meta.Set(t.Context(), "key", nil) == nil { // on a busy machine, the first writes count as stalled
			written++
		}
	}
	server.SetWriteTime(0)
	advice, err := Inspect(t.Context(), cfg, false, zap.NewNop())
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(advice, func(a Advice) bool { return a.Serious && strings.Contains(a.Text, "storage is slow") }), "%v", advice)
}
