package describesharegroupoffsets

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share/shareapi"
)

// This file serves the requests of the command groups failed, and of the previews of groups retry, drop and reset. A
// topic has no error code, so their errors are those of the group.

func concernsJobs(t topicRequest) bool {
	query, err := failedjobs.QueryTag.In(&t.UnknownTags)
	return query != nil || err != nil
}

func invalid(err error) error { return security.Refuse(kerr.InvalidRequest, "%v", err) }

func failedGroup(g groupRequest, err error) groupResult {
	result := groupResult{GroupID: g.GroupID}
	result.ErrorCode, result.ErrorMessage = shareapi.OffsetsCode(err)
	return result
}

// queryJobs is describeGroup for a group with a query. allowed says whether the caller may describe its topic.
func (d describer) queryJobs(ctx context.Context, call handler.Call, g groupRequest, allowed bool) (groupResult, error) {
	t := &g.Topics[0]
	query, err := failedjobs.QueryTag.In(&t.UnknownTags)
	switch {
	case len(g.Topics) > 1 || len(t.Partitions) > 0:
		return failedGroup(g, invalid(errors.New("a request about failed jobs must name one topic and no partition"))), nil
	case err != nil:
		return failedGroup(g, invalid(err)), nil
	case !allowed:
		return failedGroup(g, kerr.TopicAuthorizationFailed), nil
	}
	if err := call.Reserve(ctx, shareapi.JobPageMemory); err != nil {
		return groupResult{}, err
	}
	report, err := d.service.QueryJobs(ctx, g.GroupID, t.Topic, *query)
	if err != nil {
		return failedGroup(g, err), nil
	}
	result := topicResult{Topic: t.Topic}
	failedjobs.ReportTag.Set(&result.UnknownTags, report)
	return groupResult{GroupID: g.GroupID, Topics: []topicResult{result}}, nil
}
