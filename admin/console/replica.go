package console

import (
	"context"
	"net/http"
	"slices"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// replicaPages builds the page of a replica's status.
type replicaPages struct {
	replicas     replicastatus.Reporter // may be nil
	showsDetails func() bool
}

type replicaPage struct {
	list[replicastatus.Mirror]
	Status *replicastatus.Status
	// Problems are the first longPageSize of Status.Problems.
	Problems []replicastatus.Problem
	LeftOut  string
}

var mirrorColumns = columns[replicastatus.Mirror]{
	"topic":    by(func(m replicastatus.Mirror) string { return m.Topic }),
	"lag":      by(func(m replicastatus.Mirror) int64 { return m.Records }),
	"complete": by(func(m replicastatus.Mirror) int64 { return m.Complete.UnixMilli() }),
}

// replicaStatus returns nil if the gateway is no replica, or the user may not describe the cluster.
func replicaStatus(ctx context.Context, replicas replicastatus.Reporter) *replicastatus.Status {
	if replicas == nil || !mayDescribeCluster(ctx) {
		return nil
	}
	return replicas.Status(ctx)
}

func (rp replicaPages) replica(ctx context.Context, r *http.Request) (any, error) {
	status := replicaStatus(ctx, rp.replicas)
	if status == nil {
		return nil, &missing{"This gateway is no replica. Set replica.source to make it one."}
	}
	if !rp.showsDetails() {
		status.Redact()
	}
	mirrors := viewer.Filter(ctx, slices.Clone(status.Mirrors), func(m replicastatus.Mirror) security.Resource { return viewer.Topic(m.Topic) })
	return replicaPage{
		list:     newList(r, "mirrors", mirrors, mirrorColumns, "topic", func(m replicastatus.Mirror) string { return m.Topic }),
		Status:   status,
		Problems: status.Problems[:min(len(status.Problems), longPageSize)],
		LeftOut:  describeExclusions(ctx, status.Exclusions()),
	}, nil
}

// describeExclusions says what the replica does not copy. It omits the topics that the user may not describe.
func describeExclusions(ctx context.Context, exclusions []replicastatus.Exclusion) string {
	var phrases []string
	for _, e := range exclusions {
		if e.Topic == "" || viewer.May(ctx, describe, viewer.Topic(e.Topic)) {
			phrases = append(phrases, e.Phrase)
		}
	}
	return replicastatus.DescribeLeftOut(phrases)
}
