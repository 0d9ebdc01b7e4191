//go:build synctests

package replica

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReplicaReportsOtherDefaultsUntilTheyAreRemoved(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		s.source.Config.Topics.DefaultPartitions = 6
		s.restart(s.source)
		s.must(s.source, "cluster alter --broker 1 --set log.retention.ms=-1") // like a static config, it is not copied
		s.start(s.replica)
		s.awaitCopied(s.replica)
		status := s.migrate("status")
		require.Contains(t, status, "cluster alter --set log.retention.ms=-1")
		require.Contains(t, status, "topics.default_partitions: 6")
		require.Contains(t, s.metrics(s.replica), "kafka_gateway_migrate_differences 1\n")

		s.must(s.replica, "cluster alter --set log.retention.ms=-1")
		s.replica.Config.Topics.DefaultPartitions = 6
		s.restart(s.replica)
		require.Empty(t, s.awaitCopied(s.replica).Problems)
	})
}
