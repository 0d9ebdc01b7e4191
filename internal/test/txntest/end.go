package txntest

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// EndTransaction ends a franz-go transaction whose records are all acknowledged or failed.
//
// franz-go 1.22 sends its first records for a topic before it publishes the topic's partitions to
// itself. A commit in between finds no partition, aborts instead and reports success, which would
// look like a loss in the broker. So a commit first waits for the partitions.
func EndTransaction(ctx context.Context, client *kgo.Client, topic string, commit bool) error {
	for commit && ctx.Err() == nil {
		if leader, _, err := client.PartitionLeader(topic, 0); leader >= 0 || err != nil {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
}
