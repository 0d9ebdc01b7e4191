package plan

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestDifferingDefaults(t *testing.T) {
	const reset, lock, limit = "share.auto.offset.reset", "share.record.lock.duration.ms", "share.delivery.count.limit"
	kafka := cluster.Description{Effective: cluster.Configs{reset: "latest", lock: "30000", limit: "5"}}
	gateway := cluster.Description{Effective: cluster.Configs{reset: "unread", lock: "300000", limit: "10"}}
	require.Equal(t, []string{
		reset + "=unread (was latest)", lock + "=300000 (was 30000)", limit + "=10 (was 5)",
	}, differingDefaults(kafka, gateway))
	require.Empty(t, differingDefaults(gateway, gateway))
	kafka.Overrides = cluster.Configs{lock: "30000", limit: "5"}
	require.Equal(t, []string{reset + "=unread (was latest)"}, differingDefaults(kafka, gateway))
}
