//go:build clients

package cli

import (
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/clienttest"
)

// TestDefaultReplicationOnAnIggyCluster runs Connect, MirrorMaker and Streams with their default replication factors,
// on three gateways without topics.accept_any_replication_factor.
func TestDefaultReplicationOnAnIggyCluster(t *testing.T) {
	addr := startOnIggy(t, iggytest.RealCluster(t, iggytest.At(iggytest.V010))).addresses[1]
	requireCopies := func(t *testing.T, want map[string]int) {
		topics, err := clienttest.NewObserver(t, addr).Admin.ListTopicsWithInternal(t.Context())
		require.NoError(t, err)
		for name, copies := range want {
			require.Len(t, topics[name].Partitions[0].Replicas, copies, name)
		}
	}
	t.Run("Connect", func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "lines")
		require.NoError(t, os.WriteFile(file, []byte("one\n"), 0o600))
		createTopic(t, addr, "copied", 1, nil)
		w := startWorker(t, installConnect(t), addr, "")
		w.request(http.MethodPut, "/connectors/file/config", map[string]string{"connector.class": "FileStreamSource", "file": file, "topic": "copied"})
		awaitTopic(t, addr, "copied", "the line", func(records []*kgo.Record) bool { return len(records) == 1 })
		requireCopies(t, map[string]int{"connect-configs": 3, "connect-offsets": 3, "connect-status": 3})
	})
	t.Run("MirrorMaker", func(t *testing.T) {
		classPath := installConnect(t)
		source := startKafka(t, t, classPath)
		fillSource(t, source)
		mirror(t, classPath, source, addr, "")
		requireCopies(t, map[string]int{"mm2-offsets.old.internal": 3, "old.checkpoints.internal": 3, "orders": 2}) // 2 is MirrorMaker's default
	})
	t.Run("Streams", func(t *testing.T) {
		createTopic(t, addr, "lines", 2, nil)
		createTopic(t, addr, "counts", 2, nil)
		classPath := installJava(t, "kafka-streams", "pom-streams.xml", "WordCount.java")
		startJava(t, java(classPath, "WordCount", addr, "app", "lines", "counts", t.TempDir()))
		produceAll(t, addr, &kgo.Record{Topic: "lines", Value: []byte("to be or not to be")})
		awaitTopic(t, addr, "counts", "the counts", func(records []*kgo.Record) bool {
			return maps.Equal(map[string]string{"to": "2", "be": "2", "or": "1", "not": "1"}, latestValues(records))
		})
		requireCopies(t, map[string]int{"app-counts-changelog": 3})
	})
}
