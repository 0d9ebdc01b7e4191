package cluster

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Stored is how a cluster stores a partition.
type Stored struct {
	// Bytes is the size of the largest replica.
	Bytes  int64
	OnIggy bool
}

// OnIggy reports whether the name of a log directory stands for an Iggy server.
func OnIggy(dir string) bool { return strings.HasPrefix(dir, "iggy://") }

// Storage describes some partitions, or all for nil. It omits those that the cluster does not report.
func (c *Cluster) Storage(ctx context.Context, partitions kadm.TopicsSet) map[Partition]Stored {
	all := map[Partition]Stored{}
	brokers, _ := c.Admin.DescribeAllLogDirs(ctx, partitions)
	for _, dirs := range brokers {
		dirs.EachPartition(func(d kadm.DescribedLogDirPartition) {
			name := Partition{Topic: d.Topic, Index: d.Partition}
			all[name] = Stored{max(all[name].Bytes, d.Size), OnIggy(d.Dir)}
		})
	}
	return all
}
