package cluster

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/internal/health/problem"
)

// StartReport is what a partition's leader says of the records before its log start offset.
type StartReport struct {
	// TracksLosses is false if the leader keeps no list of problems, as Kafka does not.
	TracksLosses bool
	// Lost says that it has lost some of them, rather than deleted them.
	Lost bool
	// Err is why it cannot tell.
	Err error
}

var errUnaudited = fmt.Errorf("it has yet to check them: %w", ErrAgain)

// ReportStarts asks the leaders of partitions for their problems, once each.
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
