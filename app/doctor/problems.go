package doctor

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

var problemsNotChecked = found("problems", Note, "it was not checked whether partitions take and serve records", "authenticate as a user who may DESCRIBE the cluster")

// problems asks each broker for the problems that it knows of, such as partitions that cannot be served, and reports
// each as a failure. Kafka has no such list, and causes no finding.
func (s Setup) problems(ctx context.Context, client *kgo.Client, brokers []kmsg.MetadataResponseBroker) []Finding {
	if s.wouldBeDenied() {
		return []Finding{problemsNotChecked}
	}
	findings := make([][]Finding, len(brokers))
	var all sync.WaitGroup
	for i, b := range brokers {
		all.Go(func() { findings[i] = problemsOf(ctx, client.Broker(int(b.NodeID)), fmt.Sprint("node ", b.NodeID)) })
	}
	all.Wait()
	return slices.Compact(slices.Concat(findings...))
}

func problemsOf(ctx context.Context, broker kmsg.Requestor, name string) (findings []Finding) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	problems, _, err := problem.Ask(ctx, broker)
	switch {
	case cluster.Denied(err):
		return []Finding{problemsNotChecked}
	case err != nil && !cluster.Unsupported(err):
		return []Finding{found("problems", Fail, fmt.Sprintf("%s does not list its problems: %v", name, err), "look at its log")}
	}
	for _, p := range problems {
		findings = append(findings, found("problems", Fail, fmt.Sprintf("%s: %s (since %s)", p.Subject(), p.Message, p.Since.UTC().Format(time.RFC3339)), p.Remedy))
	}
	return findings
}
