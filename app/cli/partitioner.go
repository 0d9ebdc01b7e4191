package cli

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// partitioner is the partitioner of the "produce" command. If the input or --partition gave a
// record a partition, it uses that one. Otherwise it chooses as the Java client does.
type partitioner struct{}

// ForTopic implements kgo.Partitioner.
func (partitioner) ForTopic(topic string) kgo.TopicPartitioner {
	// The arguments mean: switch partitions every 64 KiB; prefer partitions with fewer buffered
	// records (true); partition by key if there is one (true); use the Java client's hash (nil).
	return topicPartitioner{kgo.UniformBytesPartitioner(64<<10, true, true, nil).ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

// topicPartitioner overrides franz-go's partitioner for the records that already have a partition.
// In all other records, Partition is unspecified (-1).
type topicPartitioner struct{ kgo.TopicBackupPartitioner }

// RequiresConsistency reports whether r must go to its partition even if that is unavailable.
func (p topicPartitioner) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition != unspecified || p.TopicBackupPartitioner.RequiresConsistency(r)
}

// PartitionByBackup returns the partition for r. "Backup" is franz-go's term for the number of
// records buffered for each partition.
func (p topicPartitioner) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition != unspecified {
		return int(r.Partition)
	}
	return p.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}

func noSuchPartition(r *kgo.Record) error {
	return fmt.Errorf("%s has no partition %d; add partitions to it, or override the input with --partition-by-key or --partition", r.Topic, r.Partition)
}
