//go:build clients

package cli

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/clienttest"
	"github.com/iggykafka/gateway/internal/clienttest/internal/several"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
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

// startOnIggy starts three gateways whose new topics have the batch format.
func startOnIggy(t *testing.T, server iggytest.Addressed) *gateway {
	g, program := &gateway{t: t, addresses: map[int32]string{}}, processtest.Build(t)
	flags := []string{
		"--storage.backend=iggy", "--iggy.address", server.Address(), "--iggy.token", iggytest.Token(t, server), "--iggy.format=batch",
		"--iggy.compaction.interval=1s", "--iggy.lease_time=6s", "--scale_out.enabled=true", "--scale_out.secret_file", several.SecretFile(t),
		"--groups.coordinator=durable", "--groups.initial_rebalance_delay=0s", "--admin.listen=",
	}
	for id := int32(1); id <= 3; id++ {
		g.addresses[id] = porttest.Address(t)
		p := program.Start(t, append([]string{"--listen", g.addresses[id], "--node_id", fmt.Sprint(id)}, flags...)...)
		p.AwaitReady()
		g.processes = append(g.processes, p)
	}
	several.Settle(t, g.addresses)
	return g
}
