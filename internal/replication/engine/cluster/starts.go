package cluster

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/internal/health/problem"
)

// StartReport says why a partition's log starts where it does, according to its leader: the earlier records were either
// deleted on purpose, or lost.
type StartReport struct {
	// TracksLosses is false if the leader keeps no list of its partitions' problems. A gateway keeps one, and Kafka
	// does not.
	TracksLosses bool
	// Lost says that the leader has lost some of the earlier records.
	Lost bool
	// Err is why it is unknown whether the leader has.
	Err error
}

var errUnaudited = fmt.Errorf("it has yet to check them: %w", ErrAgain)

// ReportStarts returns a report for each partition, in the same order. It asks each leader once for its list of
// problems.
func (c *Cluster) ReportStarts(ctx context.Context, refs []Ref) []StartReport {
	reports := make([]StartReport, len(refs))
	for leader, indexes := range c.route(ctx, refs, func(i int, err error) { reports[i].Err = err }) {
		problems, listed, err := problem.AskForStarts(ctx, c.broker(leader))
		if Unsupported(err) {
			err = nil
		}
		kinds := kindsByPartition(problems)
		for _, i := range indexes {
			has := func(kind problem.Kind) bool {
				return kinds[kindOf{kind, refs[i].Partition}] || kinds[kindOf{kind: kind}]
			}
			reports[i] = StartReport{TracksLosses: listed, Lost: has(problem.LostRecords), Err: WithPermissionHint(err, "DESCRIBE on the cluster")}
			if has(problem.UnauditedStart) && !reports[i].Lost {
				reports[i].Err = errUnaudited
			}
		}
	}
	return reports
}

// kindOf is a kind of problem that a partition has. The zero Partition stands for all.
type kindOf struct {
	kind      problem.Kind
	partition Partition
}

func kindsByPartition(problems []problem.Problem) map[kindOf]bool {
	kinds := map[kindOf]bool{}
	for _, p := range problems {
		if len(p.Partitions) == 0 {
			kinds[kindOf{kind: p.Kind}] = true
		}
		for _, subject := range p.Partitions {
			kinds[kindOf{p.Kind, Partition{subject.Topic, subject.Index}}] = true
		}
	}
	return kinds
}
