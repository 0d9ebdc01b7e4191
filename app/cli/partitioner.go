package cli

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// partitioner keeps the partition of a record that has one, and otherwise chooses as Java
// clients do.
type partitioner struct{}

// ForTopic implements kgo.Partitioner.
func (partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	return topicPartitioner{kgo.UniformBytesPartitioner(64<<10, true, true, nil).ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

type topicPartitioner struct{ kgo.TopicBackupPartitioner }

func (p topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != unset || p.TopicBackupPartitioner.RequiresConsistency(r)
}

func (p topicPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition != unset {
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}

func noSuchPartition(r *kgo.Record) error {
	return fmt.Errorf("%s has no partition %d; add partitions to it, or override the input with --partition-by-key or --partition", r.Topic, r.Partition)
}
