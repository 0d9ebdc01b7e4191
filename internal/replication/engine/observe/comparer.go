package observe

import (
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// Comparer reads the records of both sides to find out whether a copy is still right. One goroutine at a time may use
// its clients.
type Comparer struct{ Source, Target LogReader }

// LogReader is the methods of [cluster.Cluster] that read logs. A Ref is a partition with its topic's ID, and a Read adds
// the offset to begin at. The scans call visit for each record below end, until it returns false.
type LogReader interface {
	Bounds(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, error)
	BoundsOrErrors(context.Context, []cluster.Partition) (map[cluster.Partition]cluster.Bounds, map[cluster.Partition]error, error)
	CheckTopicID(context.Context, cluster.Ref) error
	DescribeTopic(ctx context.Context, name string) (cluster.Description, error)
	LookUpEpochEnds(context.Context, []*cluster.EpochLookup)
	Scan(ctx context.Context, from cluster.Read, end int64, isolation cluster.Isolation, visit func(*cluster.Record) bool) error
	ScanEach(context.Context, []cluster.Range, cluster.Isolation) []error
	ScanCommitted(ctx context.Context, from cluster.Read, end int64, log cluster.Bounds, visit func(*cluster.Record) bool) error
}

// errDamaged is about a batch on the target that no consumer can read.
var errDamaged = errors.New("the copy is damaged")

// scanTarget reads the copy. It wraps the error of an unreadable batch in errDamaged, so that callers can tell damage
// on the target from damage on the source.
func (c Comparer) scanTarget(ctx context.Context, from cluster.Read, end int64, visit func(*cluster.Record) bool) error {
	return markDamage(c.Target.Scan(ctx, from, end, cluster.Uncommitted, visit))
}

func markDamage(err error) error {
	if errors.As(err, new(*cluster.BatchError)) {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return err
}
